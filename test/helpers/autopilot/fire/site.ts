import {spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import type {Fixture} from '../../../../src/simulator/fixtures/fixture.js'
import {PROGRAM, RUNTIME} from '../../cli/program.js'
import type {ProcessOutcome} from '../../cli/run-process.js'
import {removeFolder} from '../../files/remove-folder.js'
import {startCluster, type SentRequest, type TestCluster} from '../../proxmox/cluster.js'
import {ROOT_PASSWORD} from './clusters.js'
import {NodeArchives} from './node-archives.js'

/** A cluster, and a laptop with an empty home folder that can reach its nodes with ssh. */
export class Site {
  readonly home: string
  readonly archives: NodeArchives
  /** Is called before each API request, with the archives that have arrived on the node since the previous one. */
  onRequest: ((request: SentRequest, arrived: readonly string[]) => void) | undefined
  private running: ChildProcess | undefined

  private constructor(
    readonly cluster: TestCluster,
    private readonly folder: string,
    private readonly env: NodeJS.ProcessEnv,
  ) {
    this.home = path.join(folder, 'home')
    fs.mkdirSync(this.home, {recursive: true})
    this.archives = new NodeArchives(cluster.simulator, folder)
    cluster.intercept = (request) => {
      const arrived = this.archives.sync()
      this.onRequest?.(request, arrived)
      return undefined
    }
  }

  /** Starts the cluster, and logs in as the README does. */
  static async start(fixture: Fixture, folder: string, env: NodeJS.ProcessEnv): Promise<Site> {
    const site = new Site(await startCluster({fixture, pveVersion: '9.2'}), folder, env)
    const {fingerprint, url} = site.cluster.simulator
    const unattended = ['--fingerprint', fingerprint, '--secret-stdin']
    await site.must(
      ['auth', 'login', url, '--user', 'root@pam', '--create-token', '--use', ...unattended],
      ROOT_PASSWORD,
    )
    return site
  }

  /** Runs `homelab` in a process of its own. The exit code is null after `kill`. */
  async run(argv: readonly string[], stdin = ''): Promise<ProcessOutcome> {
    const {archives, env, home} = this
    const child = spawn(RUNTIME, [PROGRAM, ...argv], {
      cwd: home,
      detached: true,
      env: {
        ...env,
        ...archives.env,
        HOME: home,
        PATH: `${archives.programs}:${env['PATH']}`,
        HOMELAB_POLL_INTERVAL: '5ms',
      },
    })
    this.running = child
    child.stdin.end(stdin)
    const [stdout, stderr, [exitCode]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'exit'),
    ])
    this.running = undefined
    return {stdout, stderr, exitCode}
  }

  /** Runs `homelab`, and throws unless it succeeds. */
  async must(argv: readonly string[], stdin?: string): Promise<string> {
    const {exitCode, stderr, stdout} = await this.run(argv, stdin)
    if (exitCode !== 0) throw new Error(`homelab ${argv.join(' ')}: exit ${exitCode}\n${stdout}${stderr}`)
    return stdout
  }

  /** Sends SIGKILL to the running command and its process group. */
  kill(): void {
    if (this.running?.exitCode === null) process.kill(-this.running.pid!, 'SIGKILL')

    this.running = undefined
  }

  async destroy(): Promise<void> {
    this.kill()
    await this.cluster.stop()
    removeFolder(this.folder)
  }
}
