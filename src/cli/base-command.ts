import {Command, Errors, type Interfaces} from '@oclif/core'
import type {Result, ResultAsync} from 'neverthrow'
import type {ContextSettings} from '../config/configuration.js'
import type {AppEnvironment} from '../config/locations.js'
import type {FilteredList} from '../domain/access/filtered-lists.js'
import {EXIT_CODES, failureExitCode, failure, type Failure, type FailureKind} from '../domain/failure.js'
import type {GuestType} from '../domain/guest.js'
import type {TaskReport} from '../domain/task/task.js'
import {homelab, prose, type Prose} from '../domain/text/advice.js'
import type {Connection} from '../proxmox/connection.js'
import type {Pve} from '../repositories/pve.js'
import type {WorkLog} from '../repositories/work-log.js'
import type {WaitOptions} from '../services/operation/wait-options.js'
import type {ContextPart} from './all-contexts/command.js'
import type {Output} from './all-contexts/merge.js'
import type {Typed} from './ask-missing.js'
import {CommandError} from './command-error.js'
import {CommandParser, type QueryKind, type ParsedValues} from './command-parser.js'
import type {warningsFlag} from './flags.js'
import {globalFlags, type GlobalFlags} from './global-flags.js'
import type {Recording} from './history/recording.js'
import {typedContext} from './leading-context.js'
import type {OutputFormat, View} from './output/format.js'
import {Hints} from './output/hints.js'
import {reportFailure} from './output/report.js'
import {terminalWidth, wrapProse} from './output/wrap.js'
import {Printer} from './printer.js'
import {createEnvironment} from './process/environment.js'
import {resolveRuntime, type Runtime} from './process/runtime.js'
import {CommandSession} from './session.js'
import {Interruption} from './terminal/interruption.js'
import {createProgress, type Progress} from './terminal/progress.js'
import {createPrompt, type Prompt} from './terminal/prompt.js'
import type {Answers, Question} from './terminal/questions.js'
import {waitOptionsFrom, type WaitFlagValues} from './terminal/wait-options.js'

/** Base of all commands: their life cycle, errors and signals. `run()` returns the JSON; `present` sets the text for people. */
export abstract class BaseCommand<R extends object = object> extends Command {
  static override baseFlags = globalFlags

  readonly runtime: Runtime = resolveRuntime(this.config)
  readonly interruption = new Interruption()
  /** Adapts the suggested commands in everything that this class prints. */
  hints = new Hints(this.runtime.platform, typedContext(this.argv))
  /** What the server has done for each change of this command. */
  readonly workLogs: WorkLog[] = []
  /** The history record that this command reverts. */
  protected undoOf: number | undefined
  /** False if the command changes only temporary resources, which `history` and `undo` should not know. */
  protected readonly isRecorded: boolean = true
  /** True if the command logs its work itself, and so needs no line for each step. */
  protected readonly hasOwnLog: boolean = false
  /** True if a log gets each step, because the steps move or stop the guests of a whole node or storage. */
  protected readonly logsSteps: boolean = false
  /** Set if the command only reads. `details` accepts `--json a,b`, and `--all-contexts` merges the rows of a `list`. */
  protected readonly queryKind: QueryKind | undefined = undefined
  /** The list that the login must see completely before `--if-exists` accepts that a target is absent. */
  protected readonly filteredList: FilteredList | undefined = undefined
  /** Set if a signal is the normal way to end the command. `run()` must then end the process in time by itself. */
  protected readonly endsOnSignal: boolean = false
  /** The type of the guests that the command selects; undefined for both VMs and containers, as in `proxmox guest`. */
  protected readonly selectedType: GuestType | undefined = this.commandWords[1] === 'guest' ? undefined : this.guestType
  readonly #parser: CommandParser = new CommandParser(this, this.ctor, {
    parse: (input, argv) => super.parse(input, argv),
    queryKind: () => this.queryKind,
    questions: (typed) => this.questions(typed),
    answered: (answers) => this.answered(answers),
  })
  readonly #session: CommandSession = new CommandSession(this, {
    isRecorded: () => this.isRecorded,
    undoOf: () => this.undoOf,
    jumpProbe: async () => (await import('./shell/jump.js')).contextProbe(this),
  })
  readonly #printer: Printer = new Printer(this, this.ctor, this.#parser, this.#session)
  #startedMs = 0
  #isHandedOver = false
  readonly #closers: (() => Promise<void> | void)[] = []

  /** Reuses the loaded configuration, which oclif would otherwise load again. */
  static override async run<T extends Command>(
    this: new (argv: string[], config: Interfaces.Config) => T,
    argv?: string[],
    options?: Interfaces.LoadOptions,
  ): Promise<ReturnType<T['run']>> {
    if (isLoadedConfig(options)) {
      const command: Command = new this(argv ?? [], options)
      return (command as BaseCommand)._run() as Promise<ReturnType<T['run']>>
    }

    return Command.run.call(this as never, argv, options) as Promise<ReturnType<T['run']>>
  }

  abstract override run(): Promise<R>

  /** Values of the global flags. Available after `parse`. */
  get globals(): GlobalFlags {
    if (!this.#parser.flags) throw new Error('parse() comes first')
    return this.#session.part === undefined
      ? this.#parser.flags
      : {...this.#parser.flags, 'no-input': true, quiet: true}
  }

  /** True if the command only reads. */
  get isQuery(): boolean {
    return this.queryKind !== undefined
  }

  /** The fields that `--json a,b` selects. Available after `parse`. */
  protected get jsonFields(): readonly string[] | undefined {
    return this.#parser.jsonFields
  }

  /** Words of the command, e.g. `proxmox`, `lxc`, `start`. They are for messages and records, and must not decide behavior. */
  get commandWords(): readonly string[] {
    return (this.id ?? '').split(':')
  }

  /** Type of the guests that the command works with: containers in `proxmox lxc`, otherwise VMs. */
  protected get guestType(): GuestType {
    return this.commandWords[1] === 'lxc' ? 'lxc' : 'qemu'
  }

  /** Seconds since `parse`, to one decimal. The time to answer questions about missing arguments does not count. */
  get elapsedSeconds(): number {
    return Math.round((this.runtime.now() - this.#startedMs) / 100) / 10
  }

  /** Aborted on Ctrl-C, SIGTERM, and when stdout is closed. */
  get signal(): AbortSignal {
    return this.interruption.signal
  }

  get progress(): Progress {
    const progress = createProgress(this.runtime, {
      ...this.globals,
      hasOwnLog: this.hasOwnLog,
      logsSteps: this.logsSteps,
    })
    Object.defineProperty(this, 'progress', {value: progress})
    this.onClose(() => progress.stop())
    return progress
  }

  get prompt(): Prompt {
    this.progress.stop()
    return createPrompt(this.runtime, {noInput: this.globals['no-input'], signal: this.signal})
  }

  /** Sets the text output, and returns the value for the JSON output. */
  present<T extends R, Row = T extends readonly (infer Item)[] ? Item : T>(value: T, view: View<Row> = {}): T {
    this.#printer.view = view as View<unknown>
    return value
  }

  /** Returns the value of a Result, or ends the command with its failure. */
  unwrap<T>(result: Result<T, Failure>): T
  unwrap<T>(result: PromiseLike<Result<T, Failure>> | ResultAsync<T, Failure>): Promise<T>
  unwrap<T>(result: PromiseLike<Result<T, Failure>> | Result<T, Failure>): Promise<T> | T {
    if ('then' in result) return Promise.resolve(result).then((settled) => this.unwrap(settled))
    if (result.isErr()) throw new CommandError(result.error)
    return result.value
  }

  fail(failed: Failure): never
  fail(...what: Parameters<typeof failure>): never
  fail(what: Failure | FailureKind, message = '', extras = {}): never {
    throw new CommandError(typeof what === 'string' ? failure(what, message, extras) : what)
  }

  get environment(): AppEnvironment {
    return {...createEnvironment(this.runtime, this.config), ignoreProject: this.#parser.flags?.['no-project'] ?? false}
  }

  async settings(): Promise<ContextSettings> {
    return this.#session.settings()
  }

  protected async connection(): Promise<Connection> {
    return this.#session.connection()
  }

  recording(): Promise<Recording> {
    return this.#session.recording()
  }

  /** Opens a connection that is closed when the command ends. */
  protected async connectTo(context: ContextSettings): Promise<Connection> {
    return this.unwrap(this.tryConnection(context))
  }

  protected tryConnection(context: ContextSettings): ResultAsync<Connection, Failure> {
    return this.#session.tryConnection(context)
  }

  async pve(): Promise<Pve> {
    return this.#session.pve()
  }

  protected createPve(connection: Connection): Pve {
    return this.#session.createPve(connection)
  }

  async use<S>(service: new (pve: Pve) => S): Promise<S> {
    return (await this.pve()).service(service)
  }

  /** Runs another command, which prints its own result and sets the exit code. */
  protected async handOver(id: string, argv: string[]): Promise<void> {
    this.#isHandedOver = true
    await this.runOther(id, argv)
  }

  /** Runs another command with the same context and config files as this one. */
  protected async runOther(id: string, argv: readonly string[]): Promise<void> {
    await this.config.runCommand(id, [...this.#parser.inheritedFlags(argv), ...argv])
  }

  /** Prints the result before the command ends, so that a question can follow it. */
  protected async printNow(result: R): Promise<void> {
    this.#isHandedOver = true
    await this.#printer.printResult(result)
    this.runtime.setExitCode(this.#printer.exitCode)
  }

  /** Sets an exit code for results that are printed like a success, e.g. differences. */
  endWith(code: number): void {
    this.#printer.exitCode = code
  }

  /**
   * Declares failures that the result describes, such as those of single targets. They also go to stderr, unless its
   * reader already sees the text output.
   */
  repeatOnStderr(errors: readonly Failure[]): void {
    this.#printer.resultErrors = errors
  }

  waitOptions(flags: WaitFlagValues): WaitOptions {
    // Deletes the cached names for shell completion, because the change may add or remove some.
    const names = `${this.config.cacheDir}/names`
    this.onClose(async () => {
      const {rm} = await import('node:fs/promises')
      await rm(names, {force: true, recursive: true}).catch(() => {})
    })
    const {hints, interruption, progress, runtime} = this
    const onWarning = (text: Prose): void => void this.#printer.warnings.push(text)
    const connection = this.#session.connectionNotes
    return waitOptionsFrom(flags, {runtime, interruption, progress, connection, hints, onWarning})
  }

  checkWarnings(
    flags: Partial<Interfaces.InferredFlags<typeof warningsFlag>>,
    tasks: readonly TaskReport[],
    result: object,
  ): void {
    // A task can fail after the change was made.
    const warned = tasks.find(({outcome}) => outcome !== 'ok')
    if (flags['warnings-as-errors'] !== true || warned === undefined) return

    this.fail('warnings-as-errors', `finished with warnings: ${(warned.warnings ?? [warned.exitStatus]).join('; ')}`, {
      hint: prose`To see the log: ${homelab`proxmox task log ${warned.upid}`}`,
      upid: warned.upid,
      details: {result},
    })
  }

  /** Prints a line immediately, for streaming output; only in the format `table`. */
  line(text: Prose): void {
    if (this.format === 'table') this.runtime.stdout.write(`${wrapProse(this.hints.adapt(text), undefined)}\n`)
  }

  /** Like `line`, for prose, which is wrapped on a terminal. */
  protected paragraph(text: Prose): void {
    this.line(wrapProse(this.hints.adapt(text), terminalWidth(this.runtime.stdout)))
  }

  /** Prints a note to stderr, unless `--quiet` is set. */
  note(text: Prose): void {
    const adapted = this.hints.adapt(text)
    void this.#session.part?.warn(adapted)
    if (!this.globals.quiet) this.progress.note(adapted)
  }

  /** Prints a part of the result that is not data to stderr; only in the format `table`, because the others include it. */
  remark(text: Prose): void {
    const {stderr} = this.runtime
    // Text without commands may quote a guest's output, so it keeps its lines.
    const width = typeof text === 'string' ? undefined : terminalWidth(stderr)
    if (this.format === 'table') stderr.write(`${wrapProse(this.hints.adapt(text), width)}\n`)
  }

  /** Prints details to stderr, with `--verbose`. */
  detail(text: Prose): void {
    if (this.globals.verbose || this.globals.debug) this.progress.note(this.hints.adapt(text))
  }

  /** Prints a warning to stderr, unless `--quiet` is set. */
  warning(text: Prose): Promise<void> {
    return this.#printer.warn(text)
  }

  /** Prints an error to stderr, even with `--quiet`. @param withDocument also print it to stdout as JSON */
  printError(failed: Failure, withDocument = false): Promise<void> {
    return reportFailure(this.hints.inFields(failed), this.runtime, withDocument)
  }

  /** Warns if the server's clock differs from this machine's, for commands that compare ages. */
  protected async warnAboutClockSkew(): Promise<void> {
    return this.#session.warnAboutClockSkew()
  }

  /** Warns about missing privileges if a list is empty, because Proxmox VE omits what a login may not see. */
  protected async warnIfLackingPrivileges(rows: readonly unknown[]): Promise<void> {
    if (rows.length === 0) await this.#session.warnIfLackingPrivileges()
  }

  /** Adds the missing privilege, and the command that grants it, to a permission failure. */
  async withGrant(failed: Failure): Promise<Failure> {
    return this.#session.withGrant(failed)
  }

  /** Adds a function that is called when the command ends. The last one added is called first. */
  onClose(close: () => Promise<void> | void): void {
    this.#closers.push(close)
  }

  /** Calls the functions that `onClose` has added. */
  async close(): Promise<void> {
    for (const close of this.#closers.splice(0).reverse()) await close()
  }

  get format(): OutputFormat {
    const {jq, json, output} = this.globals
    if (json || jq !== undefined) return 'json'
    return output === undefined || output === 'wide' ? 'table' : output
  }

  /** False, because `_run` prints the JSON output instead of oclif. */
  override jsonEnabled(): boolean {
    return false
  }

  override async _run<T>(): Promise<T> {
    let result: R | undefined
    let failed: unknown
    this.interruption.watch(this.runtime)
    try {
      await this.init()
      result = await this.#runOrStop()
      if (!this.#isHandedOver) await this.printNow(result)
    } catch (error) {
      failed = error
      await this.catch(error as Error)
    } finally {
      this.interruption.unwatch()
      await this.close()
      await this.finally(failed as Error | undefined)
    }

    return result as T
  }

  protected override async catch(error: Error): Promise<void> {
    // The error was thrown by `this.exit()`.
    if (error instanceof Errors.ExitError) throw error
    if (this.interruption.stopped === 'stdout-closed') return

    const failed = await this.withGrant(await this.improveHint(await this.#failureFor(error)))
    await this.#printer.printFailure(failed, error)
    this.runtime.setExitCode(failureExitCode(failed))
  }

  protected override async parse<F extends ParsedValues, B extends ParsedValues, A extends ParsedValues>(
    options?: Interfaces.Input<F, B, A>,
    argv?: string[],
  ): Promise<Interfaces.ParserOutput<F, B, A>> {
    const parsed = await this.#parser.parse(options ?? (this.ctor as Interfaces.Input<F, B, A>), argv ?? this.argv)
    this.#startedMs = this.runtime.now()
    return parsed
  }

  /** Improves the hint of the failure that ends the command. */
  protected async improveHint(failed: Failure): Promise<Failure> {
    return failed
  }

  /** Questions for the user, in addition to missing required arguments and flags. They are asked only on a terminal. */
  protected async questions(_typed: Typed): Promise<readonly Question[]> {
    return []
  }

  /** Called with the user's answers, before the command continues. */
  protected async answered(_answers: Answers): Promise<void> {}

  /**
   * True if `--if-exists` or `--if-not-exists` accepts the failure, which is then printed as a note. Ends the command
   * if a missing target may only be hidden from this login.
   */
  protected async tolerates(failed: Failure): Promise<boolean> {
    const flag = failed.kind === 'not-found' ? 'if-exists' : 'if-not-exists'
    if (failed.isDefinite !== true || this.#parser.flags?.[flag] !== true) return false
    if (flag === 'if-exists' && this.filteredList !== undefined) {
      const {Visibility} = await import('../services/access/visibility.js')
      await this.unwrap((await this.use(Visibility)).confirmAbsence(failed, this.filteredList))
    }

    this.note(`${failed.message}; nothing to do`)
    return true
  }

  /** With `--if-exists`, omits the names of absent targets, so that the others are still deleted. */
  protected async withoutAbsent<T>(
    names: readonly string[],
    find: (name: string) => Promise<Result<T, Failure>> | ResultAsync<T, Failure>,
  ): Promise<readonly string[]> {
    // A single absent target ends the command, with the result of `#runRepeatably`.
    if (this.#parser.flags?.['if-exists'] !== true || names.length === 1) return names

    const remaining: string[] = []
    for (const name of names) {
      const found = await find(name)
      if (found.isOk() || !(await this.tolerates(found.error))) remaining.push(name)
    }

    return remaining
  }

  /** Runs the command for one of all contexts, without prompts or output. Call `close` afterwards. */
  async runAsPart(part: ContextPart): Promise<Output> {
    this.#session.part = part
    this.hints = new Hints(this.runtime.platform, part.context.name)
    return this.#printer.buildOutput(await this.run())
  }

  /** Returns undefined without `--all-contexts`. */
  async #runInAllContexts(): Promise<R | undefined> {
    // `run` parses the command line too, so this is avoided where the flag is surely absent.
    const mayHaveFlag = this.argv.some((word) => /^(-[a-z]*A|--all-contexts)/.test(word))
    if (!mayHaveFlag || this.ctor.flags?.['all-contexts'] === undefined) return undefined

    const {flags, raw} = await this.parse()
    if (flags['all-contexts'] !== true) return undefined

    const {runInAllContexts} = await import('./all-contexts/run.js')
    const SameCommand = this.constructor as new (argv: string[], config: Interfaces.Config) => BaseCommand
    const {exitCode, value, view} = await runInAllContexts(this, {
      kind: this.queryKind === 'list' ? 'list' : 'report',
      environment: this.environment,
      renderOptions: this.#printer.renderOptions(),
      tokens: raw,
      copy: () => new SameCommand([...this.argv], this.config),
    })
    this.endWith(exitCode)
    return this.present(value as R, view)
  }

  async #runRepeatably(): Promise<R> {
    try {
      return (await this.#runInAllContexts()) ?? (await this.run())
    } catch (error) {
      if (!(error instanceof CommandError) || !(await this.tolerates(error.failure))) throw error
      return this.present({changed: false} as R, {text: '', rows: []})
    }
  }

  async #runOrStop(): Promise<R> {
    const work = this.#runRepeatably()
    if (this.endsOnSignal) return work

    const first = await this.interruption.orStopped(work)
    if (first !== 'grace-over') return first

    work.catch(() => {})
    this.onClose(() => {
      const {stopped} = this.interruption
      const isSignal = stopped === 'interrupted' || stopped === 'terminated'
      this.runtime.exit(isSignal ? EXIT_CODES[stopped] : 0)
    })
    throw new CommandError(this.interruption.asFailure())
  }

  async #failureFor(error: unknown): Promise<Failure> {
    const failed = await this.#parser.failureFor(error)
    return this.interruption.stopped === undefined
      ? this.interruption.withRunning(failed)
      : this.interruption.asFailure(failed)
  }
}

function isLoadedConfig(options: Interfaces.LoadOptions | undefined): options is Interfaces.Config {
  return typeof options === 'object' && options !== null && 'runCommand' in options
}
