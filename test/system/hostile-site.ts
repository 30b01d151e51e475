import {execFileSync} from 'node:child_process'
import {expect} from 'chai'
import {systemClock} from '../../src/domain/time/clock.js'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {runCommand} from '../helpers/cli/run-command.js'
import {DockerHost} from '../helpers/programs/docker-host.js'
import {TestDocker} from '../helpers/programs/docker.js'
import {mountSquashed} from '../helpers/programs/squashed-share.js'
import {HOST_PROGRAMS} from './intruder.js'

export const SLEEP = 'exec /busybox sleep 10000'
/** The exit codes of a crash, a wrong command line and a wrong config file. */
export const UNCLEAN = [1, 2, 78]
/** Is in the contents of each file outside of the mounts, and in some of their names. */
export const SECRET = 'only-for-the-host'
const HEALTH_PAUSE_MS = 5000

const UNPACK_ARCHIVES = `[ ! -d main ] || find main -name '*.tar.zst' -exec zstd --decompress --stdout {} +`
const UNPACK_SNAPSHOTS = `for file in main/restic/snapshots/*; do
  [ ! -f "$file" ] || restic --repo=main/restic --password-file=main/restic.password --no-cache dump "$(basename "$file")" /
done`

/** Shortens the pauses between the health checks after a change. The time itself stays real. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return systemClock.sleep(ms === HEALTH_PAUSE_MS ? 100 : ms, signal)
}

/** Returns a line for each file. The change time also reveals new contents, attributes, and reverted changes. */
export function describeTree(folder: string): string[] {
  const format = String.raw`%P %y size=%s links=%n owner=%U:%G mode=%m modified=%T@ changed=%C@\n`
  return execFileSync('find', [folder, '-printf', format], {encoding: 'utf8'}).split('\n').sort()
}

export interface Setup {
  readonly backend: 'files' | 'restic'
  readonly isRemote?: boolean
  /** The folders that the service `app` mounts, relative to the site. */
  readonly mounts: readonly string[]
  /** The shell line that its container runs. It has the mounts at the same paths as the host. */
  readonly runs?: string
  /** Additional settings of the service. */
  readonly settings?: object
}

/** A container of another project, with user 1000 and no capabilities. Its scripts start in the site's folder. */
interface Intruder {
  /** Returns the command that runs a shell script in the container. */
  command(script: string): string[]
  run(script: string): string
  remove(): void
}

/** A Docker host with the service `app`, a disk at `data`, and an autopilot that is local or uses SSH. */
export class HostileSite extends FolderSite {
  readonly #host = new DockerHost()
  readonly docker = this.#host.docker
  /** The autopilot neither sees nor pauses the containers of this daemon, like one that starts after its checks. */
  readonly hidden = new TestDocker()
  #setup: Setup = {backend: 'files', mounts: []}
  /** Where root can change the files in `data`. For a share, that is its export `disk`. */
  #writableData = 'data'

  async start(fileSystem: 'share' | 'tmpfs' | 'xfs'): Promise<void> {
    // The host has a mount namespace of its own, which would not get a later mount.
    this.shell('rm homelab-autopilot.yaml', 'mkdir data')
    if (fileSystem === 'tmpfs') this.shell('mount -t tmpfs -o mode=755 none data')
    if (fileSystem === 'xfs') this.shell('truncate -s 320M disk', 'mkfs.xfs -q disk', 'mount -o loop disk data')
    if (fileSystem === 'share') {
      this.#writableData = 'disk'
      this.shell('chmod 755 .', 'mkdir -m 755 disk')
      mountSquashed(this.at('disk'), this.at('data'))
    }

    await Promise.all([this.#host.start(), this.hidden.start()])
    for (const daemon of [this.docker, this.hidden]) {
      daemon.publish('box', {version: '1', runs: SLEEP})
      daemon.run('docker', 'pull', daemon.image('box'))
    }
  }

  async stop(): Promise<void> {
    await Promise.all([this.#host.stop(), this.hidden.stop()])
    this.shell('umount --lazy data')
    this.remove()
  }

  /** Removes the containers, the data, the backups and the state. */
  clear(): void {
    for (const daemon of [this.docker, this.hidden]) daemon.run('sh', '-c', 'docker ps -aq | xargs -r docker rm -f')

    this.shell('find . -mindepth 1 -maxdepth 1 ! -name data ! -name disk -exec rm -r {} +')
    this.shell(`find ${this.#writableData} -mindepth 1 -delete`)
  }

  /** Runs lines of a shell script as root, in the site's folder. */
  shell(...lines: readonly string[]): string {
    return this.docker.run('sh', '-ec', ['cd "$0"', ...lines].join('\n'), this.home)
  }

  /** Gives the files in `data` to user 1000, starts the service, and writes the config file. */
  install(setup: Setup): void {
    const {backend, isRemote, mounts, runs = SLEEP, settings} = setup
    this.#setup = setup
    this.shell(`chown -R 1000:1000 ${this.#writableData}`)
    this.#startProject(this.docker, 'app', {command: [runs], volumes: this.#volumes(mounts)})

    const host = isRemote ? this.#host.address.destination : undefined
    const app = {name: 'app', type: 'docker', compose: this.at('app'), host, ...settings}
    const backup = {root: this.at('main'), backend, restore_testing: {enabled: false}}
    this.write('config/homelab-autopilot.yaml', JSON.stringify({backup, services: [app]}))
  }

  /** @param mount the only folder of the host to which it can write, relative to the site */
  startIntruder(name: string, mount: string, daemon = this.docker): Intruder {
    this.#startProject(daemon, name, {container_name: name, volumes: [...HOST_PROGRAMS, ...this.#volumes([mount])]})
    daemon.run('docker', 'exec', '--user=0', name, 'mkdir', '-m', '1777', '/scratch')

    const {DOCKER_HOST, PATH} = daemon.environment
    const words = [`DOCKER_HOST=${DOCKER_HOST}`, `PATH=${PATH}`, 'docker', 'exec', name, 'sh', '-ec']
    return {
      command: (script) => ['env', ...words, script],
      run: (script) => daemon.run('env', ...words, script),
      remove: () => void daemon.run('docker', 'rm', '--force', name),
    }
  }

  /** Runs the words after `autopilot`, and returns the exit code and the output. The command may fail, but not crash. */
  async attempt(line: string): Promise<{readonly exitCode: number; readonly output: string}> {
    const env = {...(this.#setup.isRemote ? this.#host : this.docker).environment, ...this.env}
    const options = {configDir: this.at('config'), cwd: this.home, env, runtime: {sleep}}
    const {exitCode, stderr, stdout} = await runCommand(['autopilot', ...line.split(' ')], options)

    const output = `${line}\n${stdout}${stderr}`
    expect(exitCode, output).not.to.be.oneOf(UNCLEAN)
    return {exitCode, output}
  }

  async succeed(line: string): Promise<void> {
    const {exitCode, output} = await this.attempt(line)
    expect(exitCode, output).to.equal(0)
  }

  /**
   * Returns each word with `text` in the names and contents of all backups. It does not ask the autopilot, which might
   * not offer a backup that has failed.
   */
  findInBackups(text: string): string[] {
    const unpack = this.#setup.backend === 'files' ? UNPACK_ARCHIVES : UNPACK_SNAPSHOTS
    this.shell('exec >stored', unpack)

    const words = this.shell(`grep -aoE '[[:alnum:]/.-]*${text}[[:alnum:]/.-]*' stored || [ $? = 1 ]`)
    return [...new Set(words.split('\n').filter(Boolean))]
  }

  #volumes(mounts: readonly string[]): string[] {
    return mounts.map((mount) => `${this.at(mount)}:${this.at(mount)}`)
  }

  #startProject(daemon: TestDocker, name: string, settings: object): void {
    const rights = {user: '1000:1000', cap_drop: ['ALL'], security_opt: ['no-new-privileges:true']}
    const basics = {image: daemon.image('box'), network_mode: 'none', stop_signal: 'SIGKILL', working_dir: this.home}
    this.write(`${name}/compose.yaml`, JSON.stringify({services: {web: {...basics, ...rights, ...settings}}}))
    daemon.compose(this.at(name), 'up', '--detach')
  }
}
