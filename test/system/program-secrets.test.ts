import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {ConfigFolder} from '../helpers/cli/config-folder.js'
import {runCommand} from '../helpers/cli/run-command.js'

/** Secrets in the environment or the config file. Each has a unique value. */
const SECRETS = {
  HOMELAB_TOKEN_SECRET: 'SECRET-of-the-cluster',
  HOMELAB_PASSWORD: 'SECRET-password-of-the-cluster',
  SMTP_PASSWORD: 'SECRET-of-the-mail-server',
  AWS_SECRET_ACCESS_KEY: 'SECRET-of-the-cloud',
  UNRELATED_API_KEY: 'SECRET-of-another-program',
}
const [LOGIN, PHONE, SAFE] = ['SECRET-login', 'SECRET-of-the-phone', 'SECRET-of-the-repository']

/** The secrets that programs need. */
const OWN: Readonly<Record<string, readonly string[]>> = {restic: [LOGIN!, SAFE!]}

/** Programs that are started through `sh`, or named by the user. */
const OTHERS = ['docker', 'own-channel', 'own-check', 'own-plugin', 'own-secret', 'python3', 'ssh', 'virsh']

/** The answers of a hypervisor plugin, which take a backup as far as its pipe. */
const HYPERVISOR = `case $(cat) in
  *capabilities*) echo '{"actions": ["components", "export"]}' ;;
  *services*) echo '{"guests": [{"name": "guest"}]}' ;;
  *components*) echo '{"components": [{"name": "disk"}]}' ;;
  *) exit 1 ;;
esac`

/** The answers of a program that does not really run. */
const STAND_IN = `case $1 in
  # Without the command "compose", the older program is used.
  compose) exit 1 ;;
  # The settings of ssh, which lead to a lookup of the server's host keys.
  -G) printf '%s\\n' 'user me' 'hostname far' 'port 22' ;;
  *) echo '{}' ;;
esac`

/** All programs whose names are in the source text of the autopilot. */
function programsInSource(): string[] {
  const folder = 'src/autopilot'
  const files = fs.readdirSync(folder, {recursive: true, encoding: 'utf8'}).filter((name) => name.endsWith('.ts'))
  const text = files.map((name) => fs.readFileSync(path.join(folder, name), 'utf8')).join('\n')
  return [...text.matchAll(/command: '([\w-]+)'/g)].map(([, name = '']) => name)
}

describe('programs that the autopilot starts', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => folder.remove())
  const at = (name: string): string => path.join(folder.path, name)

  /** Puts a program first in the PATH that writes down its arguments and environment, and does what the real one does. */
  function watch(name: string): void {
    const isReal =
      !name.startsWith('own-') && !['apprise', 'docker', 'docker-compose', 'restic', 'ssh', 'virsh'].includes(name)
    // For a builtin such as `true`, `command -v` gives no path, and this program would start itself forever.
    const real = isReal ? execFileSync('bash', ['-c', `type -P ${name} || true`], {encoding: 'utf8'}).trim() : ''
    const work = real === '' ? STAND_IN : `exec ${real} "$@"`
    const log = `{ printf '%s\\0' "$@"; /bin/cat /proc/$$/environ; } >'${at('log')}/${name}'.$$`
    folder.write(`bin/${name}`, `#!/bin/bash\n${log}\n${work}\n`, 0o755)
  }

  it('each program gets only its own secrets', async () => {
    fs.mkdirSync(at('log'))
    const all = new Set([...programsInSource(), ...OTHERS])
    for (const name of all) watch(name)

    folder.write('plugins.d/own-plugin', fs.readFileSync(at('bin/own-plugin'), 'utf8'), 0o755)
    folder.write('plugins.d/hypervisor', `#!/bin/sh\nown-plugin </dev/null >/dev/null\n${HYPERVISOR}\n`, 0o755)
    folder.write('data/a', 'a')
    folder.write('data/notes.db', '')
    folder.write('project/compose.yaml', 'services: {}')
    const files = {type: 'generic', backup_paths: [at('data')]}
    const autopilot = (backup: object): string =>
      folder.write(
        'homelab-autopilot.yaml',
        JSON.stringify({
          backup: {root: at('backups'), ...backup},
          notifications: [
            {type: 'email', smtp_host: '127.0.0.1', smtp_port: 1, from: 'a@b.c', to: 'a@b.c', on: 'all'},
            {type: 'apprise', urls: `ntfys://${PHONE}@phone`, on: 'all'},
            {type: 'command', command: 'own-channel', on: 'all'},
            {type: 'plugin', plugin: 'own-plugin', options: {token: PHONE}, on: 'all'},
          ].map((channel) => ({
            ...channel,
            ...(channel.type === 'email' && {smtp_user: 'a', smtp_password_env: 'SMTP_PASSWORD'}),
          })),
          services: [
            {
              name: 'files',
              ...files,
              pre: 'own-check pre',
              post: 'own-check post',
              update: {strategy: 'script', command: 'own-check', watch: '0s'},
            },
            {name: 'database', ...files, sqlite: 'notes.db'},
            {name: 'far', ...files, host: 'root@far'},
            {name: 'project', type: 'docker', compose: at('project')},
            {name: 'machine', type: 'libvirt', domain: 'machine'},
            {name: 'plugin', type: 'plugin', plugin: 'own-plugin', options: {password: PHONE}},
            {name: 'guest', type: 'plugin-guest', plugin: 'hypervisor', runs_on: 'kvm1', options: {password: PHONE}},
            {
              name: 'checks',
              type: 'generic',
              backup: false,
              health_checks: [
                {type: 'command', command: 'own-check'},
                {type: 'ping', host: '127.0.0.1'},
                {type: 'docker', container: 'one'},
                {type: 'systemd', unit: 'one'},
                {type: 'plugin', plugin: 'own-plugin'},
              ],
            },
          ],
        }),
        0o600,
      )
    const run = async (...argv: string[]) => {
      const env = {...SECRETS, PATH: `${at('bin')}:${process.env['PATH']}`}
      return runCommand(['autopilot', ...argv], {configDir: folder.path, env})
    }

    for (const compression of ['zstd', 'gzip', 'lz4']) {
      autopilot({compression_algorithm: compression})
      await run('backup', 'run')
    }

    await run('backup', 'restore', 'files', '--in-place', '--yes')
    await run('backup', 'test', 'files')
    await run('check')
    await run('update')
    await run('estimate')
    autopilot({backend: 'restic', repository_password_command: 'own-secret'})
    await run('backup', 'run')
    autopilot({backend: 'restic', repository: `rest:http://a:${LOGIN}@nas.invalid/`, repository_password: SAFE})
    await run('backup', 'run')
    autopilot({backend: 'restic', repository: 'rclone:far:lab', repository_password: SAFE})
    await run('recovery-kit', '--yes')
    autopilot({backend: 'restic', repository: 'sftp:me@far:/lab', repository_password: SAFE})
    await run('recovery-kit', '--yes')

    const seen = new Map<string, Set<string>>()
    for (const file of fs.readdirSync(at('log'))) {
      const [name = ''] = file.split('.')
      const found = fs.readFileSync(path.join(at('log'), file), 'utf8').match(/SECRET-[\w-]+/g) ?? []
      seen.set(name, new Set([...(seen.get(name) ?? []), ...found]))
    }

    // loginctl only runs when the daemon is installed, and cp only for nested mounts of a real container.
    expect([...all].filter((name) => !seen.has(name))).to.have.members(['cp', 'loginctl'])
    for (const [name, secrets] of seen) {
      expect(
        [...secrets].filter((secret) => OWN[name]?.includes(secret) !== true),
        name,
      ).to.deep.equal([])
    }
  })
})
