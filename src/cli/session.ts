import type {Command} from '@oclif/core'
import type {Result, ResultAsync} from 'neverthrow'
import type {ContextSettings} from '../config/configuration.js'
import type {AppEnvironment} from '../config/locations.js'
import {defined} from '../domain/defined.js'
import type {Failure} from '../domain/failure.js'
import {allowsRealHosts} from '../domain/shell/simulator-identity.js'
import {homelab, prose, type Prose} from '../domain/text/advice.js'
import {CLOCK_TOLERANCE_MS} from '../domain/time/clock.js'
import type {Connection} from '../proxmox/connection.js'
import type {AroundWrite} from '../proxmox/engine.js'
import {StorageWatch} from '../proxmox/storage-watch.js'
import {Pve} from '../repositories/pve.js'
import type {ContextPart} from './all-contexts/command.js'
import {connect, loadContext} from './connect.js'
import type {GlobalFlags} from './global-flags.js'
import type {Recording} from './history/recording.js'
import {createTiming} from './process/environment.js'
import {externalNetwork} from './process/external-network.js'
import type {Runtime} from './process/runtime.js'
import type {Interruption} from './terminal/interruption.js'
import type {Progress} from './terminal/progress.js'
import type {Prompt} from './terminal/prompt.js'
import {ConnectionNotes} from './terminal/wait-options.js'

/** Frequent write requests that change no settings, and need not wait for the history to load. */
const ACTIONS = /^\/nodes\/[^/]+\/(qemu|lxc)\/\d+\/((status|agent)\/|snapshot(\/[^/]+)?$)|\/(termproxy|vzdump)$/

/** The members of `BaseCommand` that this file uses. Importing the class would create a cycle. */
interface Host extends Pick<Command, 'argv' | 'config'> {
  readonly commandWords: readonly string[]
  readonly environment: AppEnvironment
  readonly progress: Progress
  readonly runtime: Runtime
  readonly globals: GlobalFlags
  readonly interruption: Interruption
  readonly prompt: Prompt
  /** A command may choose another context than `Session.settings` does. */
  settings(): Promise<ContextSettings>
  onClose(close: () => Promise<void> | void): void
  unwrap<T>(result: PromiseLike<Result<T, Failure>>): Promise<T>
  note(text: Prose): void
  warning(text: Prose): Promise<void>
}

interface Hooks extends Required<Pick<typeof externalNetwork, 'jumpProbe'>> {
  isRecorded(): boolean
  undoOf(): number | undefined
}

/** The context, the connection and the history record of one command. Each is created on first use. */
export class CommandSession {
  /** Set if the command runs for one of all contexts. */
  part: ContextPart | undefined
  /** True once a request that may change something has been sent. */
  hasWritten = false
  #recording: Promise<Recording> | undefined
  #settings: ResultAsync<ContextSettings, Failure> | undefined
  #connection: Promise<Connection> | undefined
  #pve: Promise<Pve> | undefined
  private readonly storageWatch = new StorageWatch()
  readonly connectionNotes = new ConnectionNotes((text) => this.command.progress.note(text))

  constructor(
    private readonly command: Host,
    private readonly hooks: Hooks,
  ) {}

  async settings(): Promise<ContextSettings> {
    if (this.part !== undefined) return this.part.context

    this.#settings ??= loadContext(this.command.environment, this.command.globals.context, (file) =>
      this.command.note(prose`ignoring contexts and images in ${file}; to approve the file: ${homelab`config trust`}`),
    )
    return this.command.unwrap(this.#settings)
  }

  async connection(): Promise<Connection> {
    const context = await this.command.settings()
    const aroundWrite: AroundWrite = async (request, send) => {
      this.hasWritten = true
      return !this.hooks.isRecorded() || ACTIONS.test(request.path)
        ? send()
        : (await this.recording()).around(request, send)
    }

    this.#connection ??= this.command.unwrap(this.tryConnection(context, aroundWrite))
    return this.#connection
  }

  tryConnection(context: ContextSettings, aroundWrite?: AroundWrite): ResultAsync<Connection, Failure> {
    const {prompt, runtime, environment} = this.command
    const signal = this.command.interruption.requests
    const {debug} = this.command.globals
    const onSlowAnswer = (seconds: number) => this.connectionNotes.slow(seconds)
    const onAnswer = () => this.part?.watch.answered()
    const isOneOfSeveral = this.part !== undefined
    const caller = {aroundWrite, debug, isOneOfSeveral, onAnswer, onSlowAnswer, prompt, runtime, signal, environment}
    return connect(context, {...caller, storageWatch: this.storageWatch}).map((connection) => {
      this.command.onClose(() => connection.close())
      this.part?.watch.start()
      return connection
    })
  }

  async pve(): Promise<Pve> {
    const {jumpProbe} = this.hooks
    this.#pve ??= this.connection().then((connection) => this.createPve(connection, {...externalNetwork, jumpProbe}))
    return this.#pve
  }

  createPve(connection: Connection, network = externalNetwork): Pve {
    const {runtime} = this.command
    const external = {...network, allowsRealHosts: allowsRealHosts(runtime.env)}
    return new Pve(connection, createTiming(runtime), external, (text) => this.command.progress.note(text))
  }

  recording(): Promise<Recording> {
    return (this.#recording ??= this.record())
  }

  /**
   * Starts the record of this command for `history` and `undo`. The history module is loaded on the first write
   * request.
   */
  private async record(): Promise<Recording> {
    const {Recording} = await import('./history/recording.js')
    const command = this.command.commandWords.join(' ').replace(/^proxmox /, '')
    const startedAt = new Date(this.command.runtime.now()).toISOString()
    const about = {
      startedAt,
      command,
      endpoints: (await this.command.settings()).endpoints,
      ...defined({undoOf: this.hooks.undoOf()}),
    }
    const recording = new Recording(await this.pve(), about, this.command.environment)
    this.command.onClose(async () => {
      const problem = await recording.finish(this.command.interruption.stopped !== undefined)
      if (problem !== undefined) await this.command.warning(problem)
    })
    return recording
  }

  /** Warns if the server's clock differs from this machine's, for commands that compare ages. */
  async warnAboutClockSkew(): Promise<void> {
    const aheadMs = (await this.connection()).serverTime() - this.command.runtime.now()
    if (Math.abs(aheadMs) <= CLOCK_TOLERANCE_MS) return

    const apart = `${Math.round(Math.abs(aheadMs) / 60_000)} minutes ${aheadMs > 0 ? 'ahead of' : 'behind'}`
    await this.command.warning(
      `the server clock is ${apart} the clock of this machine; ages are based on the server clock`,
    )
  }

  async warnIfLackingPrivileges(): Promise<void> {
    const {Visibility} = await import('../services/access/visibility.js')
    const remark = await (await this.pve()).service(Visibility).remark()
    if (remark !== undefined) await this.command.warning(remark)
  }

  /** Adds the missing privilege, and the command that grants it, to a permission failure. */
  async withGrant(failed: Failure): Promise<Failure> {
    if (failed.kind !== 'permission' || this.#pve === undefined) return failed

    const {explainRefusal} = await import('./access/refusal.js')
    const {environment, runtime} = this.command
    const context = await this.command.settings()
    const typed = [...this.command.commandWords, ...this.command.argv]
    return explainRefusal(failed, await this.pve(), {
      context,
      environment,
      runtime,
      typed,
      commands: this.command.config.commands,
    })
  }
}
