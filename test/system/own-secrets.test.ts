import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {parse} from 'yaml'
import {ConfigFolder} from '../helpers/cli/config-folder.js'
import {runCommand} from '../helpers/cli/run-command.js'

describe('secrets and unencrypted destinations', () => {
  let folder: ConfigFolder
  const CONFIG = 'me/settings/homelab-autopilot.yaml'
  const at = (name: string): string => path.join(folder.path, name)
  const autopilot = (line: string) =>
    runCommand(['autopilot', ...line.split(' ')], {configDir: at('me/settings'), cwd: folder.path})

  async function succeeds(line: string) {
    const outcome = await autopilot(line)
    expect(outcome.exitCode, outcome.stdout + outcome.stderr).to.equal(0)
    return outcome
  }

  function write(name: string, text: string): void {
    fs.mkdirSync(path.dirname(at(name)), {recursive: true, mode: 0o700})
    fs.writeFileSync(at(name), text, {mode: 0o600})
  }

  function configure(backup: object, source = 'photos'): void {
    const services = [{name: 'mine', type: 'generic', backup_paths: [at(source)]}]
    write(CONFIG, JSON.stringify({backup: {root: at('backups'), ...backup}, services}))
  }

  const encrypted = (...copies: readonly object[]) => ({
    backend: 'restic',
    repository_password_file: at('me/password'),
    copies,
  })

  beforeEach(() => {
    folder = new ConfigFolder()
    write('photos/cat', 'a cat')
    write('me/password', 'a long password')
    fs.mkdirSync(at('usb'))
  })
  afterEach(() => folder.remove())

  it('add copy encrypts the copies of encrypted backups', async () => {
    configure(encrypted())
    await succeeds('add copy ./usb --removable')
    expect(parse(folder.read(CONFIG)).backup.copies[0]).to.include({
      repository: at('usb'),
      repository_password_file: at('me/settings/secrets/autopilot-usb-repository_password'),
    })
    expect(fs.readdirSync(at('usb')).join()).not.to.contain('password')
  })

  it('a backup leaves out a recovery kit that was saved among its files', async () => {
    configure({})
    await succeeds('backup run')
    await succeeds('recovery-kit --yes --to photos/any-name.yaml')
    await succeeds('backup run')
    await succeeds('restore mine --to back')
    expect(fs.readdirSync(path.join(at('back'), at('photos')))).to.deep.equal(['cat'])
  })

  it('init --replace encrypts a new copy if the backups stay encrypted', async () => {
    configure(encrypted())
    await succeeds(`init --yes --replace --root ${at('backups')} --copy-to ./usb --skip-test`)
    expect(parse(folder.read(CONFIG)).backup.copies[0]).to.have.property('repository_password_file')
  })

  it('a new unencrypted copy of encrypted backups in the config file is refused', async () => {
    configure(encrypted({name: 'usb', root: at('usb')}))
    const {exitCode, stderr, stdout} = await autopilot('backup run')
    expect(stdout + stderr).to.contain('new copies in usb would not be')
    expect(exitCode).not.to.equal(0)
    expect(fs.readdirSync(at('usb')).join()).not.to.contain('restic')
  })

  it('an existing unencrypted copy keeps working, and causes warnings until its password has left the disk', async () => {
    configure(encrypted())
    await succeeds('add copy ./usb --no-encrypt')
    expect((await succeeds('validate')).stderr).not.to.contain('anyone who has the disk')

    configure(encrypted({name: 'usb', root: at('usb')}))
    await succeeds('backup run')
    for (const command of ['validate', 'status']) {
      expect((await autopilot(command)).stderr).to.contain(`install -D -m 600 ${at('usb/restic.password')}`)
    }

    write('me/usb-password', folder.read('usb/restic.password'))
    configure(encrypted({name: 'usb', root: at('usb'), repository_password_file: at('me/usb-password')}))
    expect((await succeeds('validate')).stderr).to.contain('the disk of usb still has a password')

    fs.rmSync(at('usb/restic.password'))
    expect((await succeeds('validate')).stderr).not.to.contain('the disk of usb')
    await succeeds('backup run')
  })

  for (const backend of ['files', 'restic']) {
    it(`a backup of the home folder with ${backend} lacks the secrets, and a restore leaves them alone`, async () => {
      const secrets = [
        'me/settings/secrets/home',
        'me/settings/state/tickets/home.json',
        'me/settings/state/autopilot/dashboard-token',
        'me/guest/.config/homelab/secrets/home',
        'me/password',
      ]
      for (const name of [...secrets, 'me/homelab/secrets/app']) write(name, 'a long secret')

      const copy = {name: 'usb', repository: at('usb'), repository_password_file: at('me/password')}
      const inline = {name: 'old', enabled: false, repository: at('old'), repository_password: 'inline'}
      configure({backend, copies: [copy, inline]}, 'me')
      expect((await succeeds('backup run mine')).stderr).to.contain("leave out homelab's own secrets")

      await succeeds('restore mine --to restored')
      const isRestored = (name: string): boolean => fs.existsSync(path.join(at('restored'), at(name)))
      expect([...secrets, CONFIG, 'me/homelab/secrets/app'].filter(isRestored)).to.deep.equal([
        'me/homelab/secrets/app',
      ])

      await succeeds('restore mine --in-place --yes')
      expect([...secrets, CONFIG].filter((name) => !fs.existsSync(at(name)))).to.deep.equal([])
    })
  }
})
