import {spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import sinon from 'sinon'
import {DeployedContainer, PROGRAM} from '../../src/autopilot/setup/deploy/container.js'
import {volumeKey} from '../../src/simulator/kernel/state.js'
import {HOMELAB} from '../helpers/cli/program.js'
import {runCommand, type RunOutcome} from '../helpers/cli/run-command.js'
import {ALLOW_SSH} from '../helpers/network/fake-ssh.js'
import {freePort} from '../helpers/network/free-port.js'
import {TestDocker} from '../helpers/programs/docker.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'
import {containerFolder} from './container-folder.js'

/** The Docker host's alias in the laptop's SSH config. */
export const HOST = 'ops@apps'
/** The user and group ID of `ops`. */
export const OPS = 4321

/**
 * The setup that the README recommends: a laptop, a Docker host behind a real SSH server, and an autopilot that
 * `deploy` puts in a container. The cluster is simulated, and the container is a folder.
 */
export class ReferenceHome {
  readonly docker = new TestDocker()
  readonly container = containerFolder(ALLOW_SSH)
  cluster!: TestCluster
  #server: ChildProcess | undefined
  #port = 0

  /** The laptop's config folder. */
  get configFolder(): string {
    return this.docker.at('laptop/config')
  }

  async start(): Promise<void> {
    const {container, docker} = this
    await docker.start()
    this.cluster = await startCluster()
    container.follow(this.cluster)
    this.#port = await freePort()
    this.#setUpLaptop()
    await this.installHost()
    this.shell(`ssh ${HOST} true`)

    // Building the standalone binary takes minutes, so the container gets a script that starts this checkout.
    this.write('laptop/program', `${'\u007FELF'.padEnd(18, '\0')}>\0`)
    sinon.stub(DeployedContainer.prototype, 'pushProgram').callsFake(function (this: DeployedContainer) {
      const script = `printf '#!/bin/sh\\nexec %s "$@"\\n' "$1" >${PROGRAM}; chmod 755 ${PROGRAM}`
      return this.run('copy the homelab binary', script, {words: [HOMELAB]})
    })
    container.empty()
    await this.logIn()
  }

  /** Leaves only a login in the laptop's config folder. */
  async logIn(): Promise<void> {
    fs.rmSync(this.configFolder, {recursive: true, force: true})
    const {fingerprint, tokenId, tokenSecret, url} = this.cluster.simulator
    const login = ['auth', 'login', url, '--fingerprint', fingerprint, '--token-id', tokenId, '--secret-stdin', '--use']
    await runCommand(login, {configDir: this.configFolder, stdin: tokenSecret})
  }

  async stop(): Promise<void> {
    sinon.restore()
    this.#server?.kill()
    this.container.remove()
    await this.cluster.stop()
    await this.docker.stop()
  }

  /** Gives the Docker host a new host key. As on a new cloud image, only the owner's key works, and only for `ops`. */
  async installHost(): Promise<void> {
    const {docker} = this
    if (this.#server?.kill()) await once(this.#server, 'exit')

    fs.rmSync(docker.at('host'), {recursive: true, force: true})
    this.#createAccounts()
    const config = [
      `ListenAddress 127.0.0.1:${this.#port}`,
      'KexAlgorithms curve25519-sha256',
      'HostKey /etc/ssh/ssh_host_ed25519_key',
      'StrictModes no',
      'UsePAM no',
      'PidFile none',
      'Subsystem sftp internal-sftp',
    ]
    this.write('host/etc/ssh/sshd_config', `${config.join('\n')}\n`)
    docker.run('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', docker.at('host/etc/ssh/ssh_host_ed25519_key'))
    fs.mkdirSync('/run/sshd', {recursive: true})
    const script =
      'for name in ssh passwd sudoers; do mount --bind "$0/$name" "/etc/$name"; done; exec /usr/sbin/sshd -D -e'
    const words = ['--mount', 'sh', '-ec', script, docker.at('host/etc')]
    this.#server = spawn('unshare', words, {stdio: ['ignore', 'ignore', 'pipe']})
    await new Promise((resolve) => this.#server!.stderr!.on('data', resolve))
  }

  /** Deletes the guests, pools, jobs, users and their permissions, and all disks but the volume `survivor`. */
  async loseSystemDisk(survivor: string): Promise<void> {
    const {store} = this.cluster.simulator.world
    const users = await this.homelab('homelab proxmox api get /access/users --json')
    for (const {userid} of users.json<{userid: string}[]>()) {
      if (!this.cluster.simulator.tokenId.startsWith(userid) && userid !== 'root@pam') {
        await this.homelab(`homelab proxmox user delete ${userid} --yes`)
      }
    }

    for (const {vmid} of [...store.of('guests').values()]) store.of('guests').delete(vmid)

    for (const volume of [...store.of('volumes').values()]) {
      const isDisk = volume.content === 'images' || volume.content === 'rootdir'
      if (isDisk && volume.volid !== survivor) store.of('volumes').delete(volumeKey(volume))
    }

    for (const {poolid} of [...store.of('pools').values()]) store.of('pools').delete(poolid)

    for (const {id} of [...store.of('backupJobs').values()]) store.of('backupJobs').delete(String(id))

    fs.rmSync(this.docker.at('node'), {recursive: true, force: true})
    await this.cluster.simulator.advance(30)
  }

  /** Runs a command line without quotes on the laptop, such as `homelab autopilot status`. */
  async homelab(line: string, exitCode = 0): Promise<RunOutcome> {
    const argv = line.split(' ').slice(1)
    // With the standalone binary, `deploy` needs no --program.
    if (argv[1] === 'deploy') argv.push('--program', this.docker.at('laptop/program'))

    const env = {...ALLOW_SSH, PATH: this.#laptopPath}
    const outcome = await runCommand(argv, {configDir: this.configFolder, env})
    expect(outcome.exitCode, `${line}\n${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
    return outcome
  }

  /** Runs a line in the laptop's shell. The owner answers OpenSSH's questions with yes. */
  shell(line: string): string {
    const answer = ['SSH_ASKPASS_REQUIRE=force', `SSH_ASKPASS=${this.docker.at('laptop/answer')}`]
    return this.docker.run('env', `PATH=${this.#laptopPath}`, ...answer, 'sh', '-c', line)
  }

  write(name: string, text: string, mode = 0o600): void {
    fs.mkdirSync(path.dirname(this.docker.at(name)), {recursive: true, mode: 0o755})
    fs.writeFileSync(this.docker.at(name), text, {mode})
  }

  /** Writes the host's users and sudo rules, which only its SSH server sees. `ops` is not in the group `docker`. */
  #createAccounts(): void {
    const {docker} = this
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = docker.environment
    const key = fs.readFileSync(docker.at('laptop/key.pub'), 'utf8')
    this.write('host/root/.ssh/authorized_keys', `command="echo Please login as ops; exit 142" ${key}`)
    this.write('host/ops/.ssh/authorized_keys', key)
    docker.run('chown', '-R', `${OPS}:${OPS}`, docker.at('host/ops'))
    fs.chmodSync(docker.at('.'), 0o755)

    const users = [
      `root:*:0:0::${docker.at('host/root')}:/bin/sh`,
      `ops:*:${OPS}:${OPS}::${docker.at('host/ops')}:/bin/sh`,
      'sshd:*:100:65534::/run/sshd:/bin/false',
    ]
    const defaults = `Defaults env_reset,use_pty,!fqdn,secure_path="${PATH}",env_file=${docker.at('host/etc/environment')}`
    this.write('host/etc/passwd', `${users.join('\n')}\n`, 0o644)
    this.write('host/etc/environment', `DOCKER_CONFIG=${DOCKER_CONFIG}\nDOCKER_HOST=${DOCKER_HOST}\n`)
    this.write('host/etc/sudoers', `${defaults}\nops ALL=(ALL) NOPASSWD: ALL\n`, 0o440)
  }

  get #laptopPath(): string {
    return `${this.docker.at('laptop/bin')}:${this.container.programs}:${process.env.PATH}:/usr/sbin`
  }

  /** OpenSSH ignores HOME, so wrappers name the laptop's files. Any host but the Docker host is a simulated node. */
  #setUpLaptop(): void {
    const [key, config, known] = ['key', 'ssh_config', 'known_hosts'].map((name) => this.docker.at(`laptop/${name}`))
    const settings = `HostName 127.0.0.1\nPort ${this.#port}\nIdentityFile ${key}\nUserKnownHostsFile ${known}`
    this.write('laptop/ssh_config', `Host apps\n${settings}\n`)
    this.docker.run('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', key!)

    const scripts = {
      answer: 'echo yes',
      'bin/ssh-keygen': `exec /usr/bin/ssh-keygen -f ${known} "$@"`,
      'bin/ssh': `for word do [ "\${word#*@}" != apps ] || exec /usr/bin/ssh -F ${config} "$@"; done
case " $* " in *' -G '*) printf 'user root\\nhostname 127.0.0.1\\nport 1\\n'; exit;; esac
HOME=${this.docker.at('node')} exec ${this.container.programs}/ssh "$@"`,
    }
    for (const [name, text] of Object.entries(scripts)) this.write(`laptop/${name}`, `#!/bin/sh\n${text}\n`, 0o755)
  }
}
