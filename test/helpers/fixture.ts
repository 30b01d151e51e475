import path from 'node:path'
import {expect} from 'chai'
import {splitCommand} from '../../src/domain/text/split-command.js'
import type {SimulatorOptions} from '../../src/simulator/start-simulator.js'
import {ConfigFolder} from './cli/config-folder.js'
import {runCommand, type RunningCommand, type RunOptions, type RunOutcome} from './cli/run-command.js'
import {startCluster, type TestCluster} from './proxmox/cluster.js'

interface FixtureOptions {
  /** With `manual`, each test calls `startCluster` itself. Default: the demo cluster. */
  readonly cluster?: SimulatorOptions | 'manual'
  /** True to use one cluster and config folder for all tests of the `describe`. */
  readonly shared?: boolean
  /** False keeps the cluster's address and token out of the environment, as before a first login. */
  readonly loggedIn?: boolean
  /** Returns options for every command. Those of a single command win, and `env` and `runtime` are merged. */
  readonly defaults?: () => RunOptions
}

export interface CommandOptions extends RunOptions {
  /** Default: 0. `any` is for sweeps that judge the exit code themselves. */
  readonly exitCode?: number | 'any'
}

export interface CommandOutcome extends RunOutcome {
  /** stdout, followed by stderr. */
  readonly output: string
}

/** Runs command lines as a user would type them after `homelab`. Quotes work as in a shell. */
export class Fixture {
  cluster!: TestCluster
  /** The config folder, which is also the working directory. `HOME` is its subfolder `home`. */
  folder!: ConfigFolder
  private readonly clusters: TestCluster[] = []

  constructor(private readonly options: FixtureOptions) {}

  /** Runs a command line, and fails the test with its output if the exit code is unexpected. */
  async run(line: string, {exitCode = 0, ...options}: CommandOptions = {}): Promise<CommandOutcome> {
    const outcome = await this.start(line, options)
    const output = outcome.stdout + outcome.stderr
    if (exitCode !== 'any') expect(outcome.exitCode, `homelab ${line}\n${output}`).to.equal(exitCode)
    return {...outcome, output}
  }

  /** Like `run`, but adds `--json` before any `--`, and returns the parsed result. */
  async json(line: string, options?: CommandOptions) {
    const outcome = await this.run(line.replace(/ -- |$/, ' --json$&'), options)
    return outcome.json()
  }

  /** Starts a command line, so that the test can send it a signal. The test must check the exit code. */
  start(line: string, options: RunOptions = {}): RunningCommand {
    const words = splitCommand(line) ?? expect.fail(`a quote is not closed: homelab ${line}`)
    const defaults = this.options.defaults?.() ?? {}
    const merged = {
      configDir: this.folder.path,
      ...defaults,
      ...options,
      env: {HOME: path.join(this.folder.path, 'home'), ...defaults.env, ...options.env},
      runtime: {...defaults.runtime, ...options.runtime},
    }
    return this.options.loggedIn === false ? runCommand(words, merged) : this.cluster.run(words, merged)
  }

  /** Starts a cluster, to which the following commands go. The fixture stops it. */
  async startCluster(options?: SimulatorOptions): Promise<TestCluster> {
    this.cluster = await startCluster(options)
    this.clusters.push(this.cluster)
    return this.cluster
  }

  async setUp(): Promise<void> {
    this.folder = new ConfigFolder()
    if (this.options.cluster !== 'manual') await this.startCluster(this.options.cluster)
  }

  async tearDown(): Promise<void> {
    for (const cluster of this.clusters.splice(0)) await cluster.stop()

    this.folder.remove()
  }
}

/** Gives each test of the enclosing `describe` a new simulated cluster and config folder. */
export function useHomelab(options: FixtureOptions = {}): Fixture {
  const fixture = new Fixture(options)
  const [atStart, atEnd] = options.shared ? [before, after] : [beforeEach, afterEach]
  atStart(() => fixture.setUp())
  atEnd(() => fixture.tearDown())
  return fixture
}
