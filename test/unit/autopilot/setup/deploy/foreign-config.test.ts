import path from 'node:path'
import {expect} from 'chai'
import {parse} from 'yaml'
import {foreignConfig} from '../../../../../src/autopilot/setup/deploy/foreign-config.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

const MAIN = 'homelab-autopilot.yaml'
const FOLDER = path.resolve('/laptop')

function copy(files: Record<string, string>, more: readonly string[] = []) {
  const lines = Object.entries(files).map(([name, text]) => `data ${Buffer.from(text).toString('base64')} ${name}`)
  return foreignConfig([...lines, ...more, 'end'].join('\n'), FOLDER, {context: 'home'})
}

describe("the copy of a container's config", () => {
  const HOSTILE: Record<string, [text: string, reason: string]> = {
    'a command': ['backup: {repository_password_command: id}', 'would run a command'],
    'a variable': ['notifications: [{url_env: HOMELAB_TOKEN_SECRET}]', 'read a variable'],
    'a command in the options of a plugin': ['services: [{options: {a: [{b_command: id}]}}]', 'would run a command'],
    'a command behind an alias': ['a: &key url_command\nb: {*key : id}', 'would run a command'],
    'a command with an escape': ['"url_\\x63ommand": id', 'would run a command'],
    'a command in a second document': ['{}\n---\nurl_command: id', 'would run a command'],
    'an absolute path': ['ca_file: /etc/passwd', 'not among the copied files'],
    'the home folder': ['url_file: ~/.ssh/id_ed25519', 'not among the copied files'],
    'a path that leaves the folder': ['url_file: /root/.config/homelab/../../.ssh/id', 'not among the copied files'],
    'a saved login': ['environment_file: config.yaml', 'not among the copied files'],
    'a list of files': ['url_file: [/etc/passwd]', 'not among the copied files'],
    'an rclone address': ['backup: {repository: "rclone::sftp,ssh=id:"}', 'uses rclone'],
    'a quoted merge key': ['"<<": {state_dir: /home}', 'merge key'],
    'an alias to itself': ['a: &a [*a]', 'not valid YAML'],
  }

  for (const [title, [text, reason]] of Object.entries(HOSTILE)) {
    it(`a config file or service file with ${title} is refused`, () => {
      expect(expectErr(copy({[MAIN]: text})).message).to.contain(reason)
      expect(expectErr(copy({[MAIN]: '{}', 'services.d/a.yml': text})).message).to.contain(reason)
    })
  }

  it('an environment file may hold a login, but no variable that runs a command or names a file', () => {
    const withVariables = (text: string) => copy({[MAIN]: 'backup: {environment_file: secrets/s3}', 'secrets/s3': text})

    expectOk(withVariables('AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b'))
    for (const name of ['LD_PRELOAD', 'RESTIC_PASSWORD_COMMAND', 'GOOGLE_APPLICATION_CREDENTIALS']) {
      expect(expectErr(withVariables(`${name}=a`)).message).to.contain(name)
    }
  })

  it('links and file names that could leave the folder are refused', () => {
    expect(expectErr(copy({[MAIN]: '{}'}, ['link  plugins.d'])).message).to.contain('is a link')
    for (const name of ['plugins.d/../config.yaml', 'plugins.d/..\\config.yaml', '/etc/cron.d/a', 'plugins.d/.. /a']) {
      expect(expectErr(copy({[MAIN]: '{}', [name]: ''})).message).to.contain('is not allowed')
    }
  })

  it('only the config, its services, its plugins and renamed secrets are copied', () => {
    const config = expectOk(
      copy({
        [MAIN]: `global: {hypervisor: {host: evil, password: a}, state_dir: /home}
notifications: [{url_file: /root/.config/homelab/secrets/cluster}]`,
        'config.yaml': 'contexts: {}',
        'secrets/cluster': 'secret',
        'services.d/a.yaml': 'pre: sync',
        'services.d/A.YAML': 'url_command: id',
        'plugins.d/tool': '',
      }),
    )
    expect(config.files.map((file) => file.path)).to.deep.equal([
      'secrets/adopted/0-url',
      MAIN,
      'services.d/a.yaml',
      'plugins.d/tool',
    ])
    expect(parse(config.files[1]!.text)).to.deep.equal({
      global: {hypervisor: {context: 'home'}},
      notifications: [{url_file: path.join(FOLDER, 'secrets/adopted/0-url')}],
    })
    expect(config.programs).to.deep.equal(['pre: "sync"', 'plugins.d/tool'])
  })
})
