import {spawn, type ChildProcess} from 'node:child_process'
import fs from 'node:fs'
import {Programs} from '../../../src/autopilot/core/programs/program.js'
import type {RemoteHost} from '../../../src/autopilot/core/programs/remote-host.js'
import {freePort} from '../network/free-port.js'
import {TestDocker} from './docker.js'

export const HOST_SPACE_BYTES = 128 * 2 ** 20

/** A Docker daemon behind a real SSH server. Both have a small /var/tmp of their own, which this process cannot see. */
export class DockerHost {
  readonly docker = new TestDocker()
  readonly address: RemoteHost = {destination: 'root@127.0.0.1'}
  /** The environment of a machine that reaches this daemon only over SSH. */
  readonly environment = {
    ...process.env,
    HOME: this.docker.folder,
    PATH: `${this.docker.at('client')}:${process.env.PATH}`,
    DOCKER_HOST: `unix://${this.docker.at('missing')}`,
  }
  readonly programs = new Programs(this.environment)
  #server: ChildProcess | undefined

  async start(): Promise<void> {
    const {docker} = this
    const mount = `mount -t tmpfs -o size=${HOST_SPACE_BYTES} tmpfs /var/tmp && exec "$@"`
    await docker.start(['unshare', '--mount', 'sh', '-c', mount, 'sh'])

    const key = docker.at('key')
    docker.run('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', key)
    const port = await freePort()
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = docker.environment
    const config = [
      `ListenAddress 127.0.0.1:${port}`,
      `HostKey ${key}`,
      `AuthorizedKeysFile ${key}.pub`,
      'StrictModes no',
      'UsePAM no',
      'PidFile none',
      `SetEnv HOME=${docker.folder} DOCKER_CONFIG=${DOCKER_CONFIG} DOCKER_HOST=${DOCKER_HOST} "PATH=${docker.at('server')}:${PATH}"`,
    ]
    fs.writeFileSync(docker.at('sshd'), `${config.join('\n')}\n`)
    fs.mkdirSync('/run/sshd', {recursive: true})
    const daemon = fs.readFileSync(docker.at('pidfile'), 'utf8').trim()
    const args = ['--mount', `--target=${daemon}`, '/usr/sbin/sshd', '-D', '-f', docker.at('sshd')]
    this.#server = spawn('nsenter', args, {stdio: 'ignore'})

    const login = `-p ${port} -i ${key} -oStrictHostKeyChecking=no -oUserKnownHostsFile=${docker.at('known')}`
    const control = docker.at('control')
    // The network guard checks the one real connection. Its check is too slow for each of the many commands, which can
    // only share that connection.
    const shared = `[ ! -S ${control} ] || exec /usr/bin/ssh -S ${control} -oProxyCommand=false "$@"`
    this.wrap('ssh', `${shared}\nset -- ${login} -M -S ${control} -oControlPersist=60 "$@"`, 'client')
    while ((await this.programs.run({command: 'true', args: [], host: this.address})).isErr()) {
      if (this.#server.exitCode !== null) throw new Error('sshd has ended')
    }
  }

  async stop(): Promise<void> {
    await this.programs.run({command: 'ssh', args: ['-O', 'exit', this.address.destination]})
    this.#server?.kill()
    await this.docker.stop()
  }

  /** Runs a shell script on the host, and returns its output. */
  run(script: string): string {
    return this.docker.run(this.docker.at('client/ssh'), this.address.destination, script).trim()
  }

  /** Runs a shell script before every call of a program. */
  wrap(program: string, script: string, side: 'client' | 'server' = 'server'): void {
    const real = this.docker.run('which', program).trim()
    fs.mkdirSync(this.docker.at(side), {recursive: true})
    fs.writeFileSync(this.docker.at(`${side}/${program}`), `#!/bin/sh\n${script}\nexec ${real} "$@"\n`, {mode: 0o755})
  }

  /** Undoes `wrap` on the host. */
  unwrap(): void {
    fs.rmSync(this.docker.at('server'), {force: true, recursive: true})
  }
}
