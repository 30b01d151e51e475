import {execFileSync, spawn, spawnSync, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {fileURLToPath} from 'node:url'
import {freePort} from '../network/free-port.js'
import {TestDocker} from '../programs/docker.js'
import {stateFiles, type StateChanges} from './unraid-state.js'

export const TEMPLATES = '/boot/config/plugins/dockerMan/templates-user'
export const AUTOSTART = '/var/lib/docker/unraid-autostart'
const SCRIPTS = '/usr/local/emhttp/plugins/dynamix.docker.manager/scripts'
const FIXTURES = fileURLToPath(new URL('../../fixtures/unraid', import.meta.url))

/** Mounts the folder tree $0 over the real folders. Like on Unraid, no symbolic link connects /mnt/user with /mnt/cache. */
const BOOT = `set -e
hostname Tower
mount --rbind /usr/local/bin "$0/usr/local/bin"
for folder in /boot /mnt /root /usr/local /var/local /var/lib; do mount --rbind "$0$folder" "$folder"; done
mount --bind /mnt/cache /mnt/user
exec "$@"`

export interface TemplateSettings {
  readonly image: string
  /** The path on the host for each path in the container. */
  readonly paths?: Readonly<Record<string, string>>
  readonly network?: string
  readonly extra?: string
}

/** Real sshd and dockerd in a private mount namespace, with folders and state files that are shaped like those of Unraid. */
export class UnraidServer {
  readonly docker = new TestDocker()
  /** For programs that connect to the server. Its name is `tower`. */
  readonly env = {
    PATH: `${this.docker.at('bin')}:${process.env['PATH']}`,
    DOCKER_HOST: this.docker.environment.DOCKER_HOST,
  }
  #sshd: ChildProcess | undefined

  /** Returns where this process finds a path of the server. */
  at(file: string): string {
    return this.docker.at(`tree${file.replace(/^\/mnt\/user\//, '/mnt/cache/')}`)
  }

  read(file: string): string {
    return fs.readFileSync(this.at(file), 'utf8')
  }

  write(file: string, text: string): void {
    fs.mkdirSync(path.dirname(this.at(file)), {recursive: true})
    fs.writeFileSync(this.at(file), text)
  }

  setState(changes?: StateChanges): void {
    const [variables, disks] = stateFiles(changes)
    this.write('/var/local/emhttp/var.ini', variables)
    this.write('/var/local/emhttp/disks.ini', disks)
  }

  /** Runs a shell script on the server, and returns its output. */
  run(script: string): string {
    const [command, ...words] = this.#enter
    return this.docker.run(command, ...words, 'sh', '-c', script).trim()
  }

  /** Creates and starts a container as the web interface does. Each path is given as a default only. */
  install(name: string, {extra = '', image, network = 'none', paths = {}}: TemplateSettings): void {
    const configs = Object.entries(paths).map(
      ([target, source]) => `<Config Type="Path" Target="${target}" Default="${source}"></Config>`,
    )
    const fields = Object.entries({
      Name: name,
      Repository: this.docker.image(image),
      Network: network,
      ExtraParams: extra,
    })
    const lines = [...fields.map(([tag, value]) => `<${tag}>${value}</${tag}>`), ...configs]
    // After a container was renamed, its file may still have the old name.
    this.write(
      `${TEMPLATES}/my-old-${name}.xml`,
      `<?xml version="1.0"?>\n<Container version="2">\n${lines.join('\n')}\n</Container>\n`,
    )
    this.run(`${SCRIPTS}/update_container ${name}; docker start ${name}`)
  }

  /** Returns the calls of Unraid's scripts since the last time. */
  takeCalls(): string[] {
    const calls = this.read('/boot/calls').split('\n').filter(Boolean)
    this.write('/boot/calls', '')
    return calls
  }

  async start(): Promise<void> {
    const at = (name: string): string => this.docker.at(name)
    for (const folder of ['/mnt/user', '/mnt/cache', '/mnt/disk1', '/root', '/usr/local/bin', '/var/lib/docker']) {
      fs.mkdirSync(this.at(folder), {recursive: true})
    }

    fs.cpSync(FIXTURES, this.at(SCRIPTS), {recursive: true})
    this.write('/boot/config/docker.cfg', 'DOCKER_ENABLED="yes"\r\n')
    this.write('/boot/config/domain.cfg', 'SERVICE="disable"\n')
    this.write(AUTOSTART, '')
    this.setState()

    for (const key of ['host', 'user']) execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', at(key)])

    const port = await freePort()
    const {DOCKER_CONFIG, DOCKER_HOST} = this.docker.environment
    const serverConfig = [
      `ListenAddress 127.0.0.1:${port}`,
      `HostKey ${at('host')}`,
      `AuthorizedKeysFile ${at('user.pub')}`,
      `SetEnv DOCKER_HOST=${DOCKER_HOST} DOCKER_CONFIG=${DOCKER_CONFIG}`,
      'StrictModes no',
      'UsePAM no',
      'Subsystem sftp internal-sftp',
      'PidFile none',
      'MaxSessions 100',
    ]
    const clientConfig = [
      'HostName 127.0.0.1',
      `Port ${port}`,
      `IdentityFile ${at('user')}`,
      `UserKnownHostsFile ${at('known')}`,
      'StrictHostKeyChecking no',
      'LogLevel ERROR',
      // A key exchange for each command would take most of the time of these tests.
      'ControlMaster auto',
      `ControlPath ${at('master')}`,
      'ControlPersist 300',
    ]
    fs.writeFileSync(at('sshd_config'), `${serverConfig.join('\n')}\n`)
    fs.writeFileSync(at('ssh_config'), `${clientConfig.join('\n')}\n`)
    const which = (program: string): string => this.docker.run('sh', '-c', `command -v ${program}`).trim()
    fs.mkdirSync(at('bin'))
    fs.writeFileSync(at('bin/ssh'), `#!/bin/sh\nexec ${which('ssh')} -F ${at('ssh_config')} "$@"\n`, {mode: 0o755})
    fs.mkdirSync('/run/sshd', {recursive: true})

    const log = fs.openSync(at('sshd.log'), 'a')
    const sshd = [which('sshd'), '-D', '-e', '-f', at('sshd_config')]
    this.#sshd = spawn('unshare', ['--mount', '--uts', 'sh', '-c', BOOT, this.at(''), ...sshd], {
      stdio: ['ignore', log, log],
    })
    while (spawnSync(at('bin/ssh'), ['root@tower', 'true'], {stdio: 'ignore'}).status !== 0) {
      if (this.#sshd.exitCode !== null) throw new Error(fs.readFileSync(at('sshd.log'), 'utf8'))

      await sleep(50)
    }

    await this.docker.start(this.#enter)
  }

  async stop(): Promise<void> {
    spawnSync(this.docker.at('bin/ssh'), ['-O', 'exit', 'root@tower'], {stdio: 'ignore'})
    if (this.#sshd?.kill() === true) await once(this.#sshd, 'exit')

    await this.docker.stop()
  }

  get #enter(): [string, ...string[]] {
    return ['nsenter', `--target=${this.#sshd?.pid}`, '--mount']
  }
}
