import {execFileSync, spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import net from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {fileURLToPath} from 'node:url'
import type {Suite} from 'mocha'
import {removeFolder} from '../files/remove-folder.js'
import {freePort} from '../network/free-port.js'

/** Where scripts/test/install-programs.mjs unpacks the current Docker, with Compose and buildx. */
const CURRENT_DOCKER = fileURLToPath(new URL('../../../node_modules/.cache/docker', import.meta.url))

/** Shell script that runs Compose in the folder `$0`. */
export const COMPOSE = `cd "$0" && if docker compose version >/dev/null 2>&1; then docker compose "$@"; else docker-compose "$@"; fi`

/** A test that is skipped fails the whole run. */
export const describeAsRoot = (name: string, tests: (this: Suite) => void): void => {
  if (process.getuid?.() === 0) describe(name, tests)
  else process.stderr.write(`${name} are not tested: a daemon needs root\n`)
}

/** The behavior of an image in the test registry. */
export interface TestImage {
  /** A line for the shell of busybox. */
  readonly runs: string
  /** A command that succeeds if the container is healthy. */
  readonly health?: string
  readonly version: string
  /** The path of a volume that the image declares. */
  readonly volume?: string
}

/** A Docker daemon and a registry of their own, in a temporary folder. */
export class TestDocker {
  readonly folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-docker-'))
  readonly environment
  /** False on the classic image store, which is also the fallback if there is no current Docker. */
  readonly usesContainerd: boolean
  private daemon: ChildProcess | undefined
  private registry: ChildProcess | undefined
  private port = 0

  /** @param generation `classic` takes the machine's own Docker and Compose, with the classic image store */
  constructor(private readonly generation: 'classic' | 'current' = 'current') {
    this.usesContainerd = generation === 'current' && fs.existsSync(CURRENT_DOCKER)
    const currentPath = this.usesContainerd ? `${CURRENT_DOCKER}/bin:${CURRENT_DOCKER}/sbin:` : ''
    this.environment = {
      ...process.env,
      PATH: `${currentPath}${process.env.PATH}:/usr/sbin`,
      DOCKER_HOST: `unix://${this.at('socket')}`,
      DOCKER_CONFIG: this.at('config'),
    }
  }

  at(name: string): string {
    return path.join(this.folder, name)
  }

  /** @param launcher a command that runs the daemon, for example in another mount namespace */
  async start([launcher, ...words]: readonly [string, ...string[]] = ['env']): Promise<void> {
    if (this.generation === 'current') this.linkPlugins()

    const store = this.usesContainerd ? '--feature=containerd-snapshotter' : '--storage-driver=vfs'
    const options = ['--iptables=false', '--ip6tables=false', '--bridge=none', store]
    const places = ['data-root', 'exec-root', 'pidfile'].map((name) => `--${name}=${this.at(name)}`)
    const log = fs.openSync(this.at('log'), 'a')
    const stdio = ['ignore', log, log] as const
    this.daemon = spawn(
      launcher,
      [...words, 'dockerd', ...options, ...places, `--host=${this.environment.DOCKER_HOST}`],
      {
        env: this.environment,
        stdio: [...stdio],
      },
    )
    this.port = await freePort()
    const storage = `{filesystem: {rootdirectory: ${this.at('registry')}}}`
    fs.writeFileSync(
      this.at('registry.yml'),
      `{version: 0.1, storage: ${storage}, http: {addr: "127.0.0.1:${this.port}"}}`,
    )
    this.registry = spawn('docker-registry', ['serve', this.at('registry.yml')], {stdio: [...stdio]})
    this.makeRoot()
    for (;;) {
      if (fs.existsSync(this.at('socket')) && (await answers(this.port))) return
      if (this.daemon.exitCode !== null || this.registry.exitCode !== null) {
        throw new Error(fs.readFileSync(this.at('log'), 'utf8').slice(-2000))
      }

      await sleep(50)
    }
  }

  async stop(): Promise<void> {
    await this.stopRegistry()
    try {
      const containers = this.run('docker', 'ps', '--all', '--quiet').split('\n').filter(Boolean)
      if (containers.length > 0) this.run('docker', 'rm', '--force', ...containers)
    } finally {
      await ended(this.daemon)
      removeFolder(this.folder)
    }
  }

  stopRegistry(): Promise<void> {
    return ended(this.registry)
  }

  run(command: string, ...args: readonly string[]): string {
    return execFileSync(command, args, {encoding: 'utf8', env: this.environment, stdio: ['ignore', 'pipe', 'pipe']})
  }

  compose(folder: string, ...args: readonly string[]): string {
    return this.run('sh', '-c', COMPOSE, folder, ...args)
  }

  /** The name of an image in the registry, for Compose files. */
  image(name: string): string {
    return `127.0.0.1:${this.port}/${name}`
  }

  /** Publishes an image under the registry's second host name, so that the local tag stays unchanged. */
  publish(name: string, {health, runs, version, volume}: TestImage): void {
    const registryTag = `localhost:${this.port}/${name}`
    const changes = [
      'ENTRYPOINT ["/busybox", "sh", "-c"]',
      `CMD ${JSON.stringify([runs])}`,
      `LABEL org.opencontainers.image.version=${version}`,
      ...(volume === undefined ? [] : [`VOLUME ${volume}`]),
      ...(health === undefined ? [] : [`HEALTHCHECK --interval=100ms --retries=2 CMD ["/busybox", "${health}"]`]),
    ]
    this.run('docker', 'import', ...changes.flatMap((line) => ['--change', line]), this.at('root.tar'), registryTag)
    this.run('docker', 'push', '--quiet', registryTag)
    this.run('docker', 'image', 'rm', registryTag)
  }

  /** Returns the version of the image that Compose would start. */
  version(name: string): string {
    const format = '{{index .Config.Labels "org.opencontainers.image.version"}}'
    return this.run('docker', 'image', 'inspect', '--format', format, this.image(name)).trim()
  }

  /** Deletes an image from the registry. */
  withdraw(name: string): void {
    fs.rmSync(this.at(`registry/docker/registry/v2/repositories/${name}`), {recursive: true, maxRetries: 10})
  }

  private linkPlugins(): void {
    if (!this.usesContainerd) {
      process.stderr.write("There is no current Docker, so this test uses the machine's.\n")
      return
    }

    fs.mkdirSync(this.at('config/cli-plugins'), {recursive: true})
    for (const name of ['docker-buildx', 'docker-compose']) {
      fs.symlinkSync(`${CURRENT_DOCKER}/libexec/docker/cli-plugins/${name}`, this.at(`config/cli-plugins/${name}`))
    }
  }

  /** busybox, with its libraries where it is not static. */
  private makeRoot(): void {
    const script = `program=$(command -v busybox) && mkdir root && cp "$program" root/busybox
      for library in $(ldd "$program" | grep -o '/[^ ]*'); do cp --parents "$library" root; done
      tar --create --file root.tar --directory root .`
    execFileSync('sh', ['-c', script], {cwd: this.folder, stdio: 'ignore'})
  }
}

async function answers(port: number): Promise<boolean> {
  const socket = net.connect(port, '127.0.0.1')
  const connected = await once(socket, 'connect').then(
    () => true,
    () => false,
  )
  socket.destroy()
  return connected
}

async function ended(child: ChildProcess | undefined): Promise<void> {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return

  child.kill()
  await once(child, 'exit')
}
