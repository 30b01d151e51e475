import {spawn} from 'node:child_process'
import {once} from 'node:events'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import type {SimulatorOptions} from '../../../src/simulator/start-simulator.js'
import {startCluster, type TestCluster} from '../proxmox/cluster.js'
import {ConfigFolder} from './config-folder.js'
import {HOMELAB, SHARED_CACHE} from './program.js'

const SCRIPTS = fileURLToPath(new URL('../../../docs/examples/scripts', import.meta.url))

/** The content of `~/.ssh/id_ed25519.pub`. */
export const SSH_KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl laptop'

interface ScriptOptions {
  readonly args?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  /** The expected exit code, 0 by default. */
  readonly exitCode?: number
}

/** Runs the scripts of docs/examples/scripts against a simulated cluster. */
export class ExampleScripts {
  /** The home and working folder of the scripts. Its `bin` is first in PATH. */
  readonly home = new ConfigFolder()

  private constructor(readonly cluster: TestCluster) {
    this.home.write('bin/homelab', `#!/bin/sh\nexec ${HOMELAB} "$@"\n`, 0o755)
    this.home.write('.ssh/id_ed25519.pub', SSH_KEY)
  }

  static async start(options: SimulatorOptions = {}): Promise<ExampleScripts> {
    return new ExampleScripts(await startCluster(options))
  }

  /** Runs `NAME.sh` as an executable. Fails the test on an unexpected exit code. */
  async run(name: string, {args = [], env = {}, exitCode = 0}: ScriptOptions = {}) {
    const child = spawn(path.join(SCRIPTS, `${name}.sh`), args, {
      cwd: this.home.path,
      env: {
        ...this.cluster.env,
        ...SHARED_CACHE,
        HOME: this.home.path,
        HOMELAB_POLL_INTERVAL: '10ms',
        PATH: `${this.home.path}/bin:${process.env['PATH']}`,
        ...env,
      },
      // Its own process group lets a test signal the script together with its commands, as a terminal does.
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
    expect(child.exitCode, `${name}.sh\n${stdout}${stderr}`).to.equal(exitCode)
    return {stdout, stderr}
  }

  /** A copy of the simulator's guests, which later runs do not change. */
  guests() {
    return structuredClone([...this.cluster.simulator.world.store.of('guests').values()])
  }

  async stop(): Promise<void> {
    await this.cluster.stop()
    this.home.remove()
  }
}
