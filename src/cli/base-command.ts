import {Command, Errors, type Interfaces} from '@oclif/core'
import {defined} from '../domain/defined.js'
import {shellWord} from '../domain/text/shell-words.js'
import {exitCodeOf, failure, type Failure, type FailureKind} from '../domain/failure.js'
import {CLOCK_TOLERANCE_MS} from '../domain/time/clock.js'
import {connect, hintsFor, loadContext} from './connect.js'
import {typedContext} from './leading-context.js'
import {withoutOpenChoices} from './open-choices.js'
import {booleanWithValue, takeJsonFields} from './flag-values.js'
import {globalFlags, type GlobalFlags} from './global-flags.js'
import {wantsErrorDocument, type OutputFormat, type View} from './output/format.js'
import {Hints} from './output/hints.js'
import {render, type RenderOptions} from './output/render.js'
import {reportFailure, reportLine} from './output/report.js'
import {printableLines} from './output/text-width.js'
import {terminalWidth, wrapProse} from './output/wrap.js'
import {
  ignoredYesFlag,
  inTypedOrder,
  nonGreedy,
  removeYes,
  settleFlags,
  withHome,
  withoutRequired,
  withoutStdin,
} from './parser-input.js'
import {environmentOf, timingOf} from './process/environment.js'
import {isOutputMerged, runtimeOf, wantsColor, type Runtime} from './process/runtime.js'
import {misplacedFlag, withSeparatorHint} from './remote-command.js'
import {Interruption} from './terminal/interruption.js'
import {createProgress, type Progress} from './terminal/progress.js'
import {createPrompt, type Prompt} from './terminal/prompt.js'
import {ConnectionNotes, waitOptionsFrom, type WaitFlagValues} from './terminal/wait-options.js'
import {CommandError} from './command-error.js'
import {Pve} from '../repositories/pve.js'
import {externalNetwork} from './process/external-network.js'

import type {Result, ResultAsync} from 'neverthrow'
import type {ContextSettings} from '../config/configuration.js'
import type {AppEnvironment} from '../config/locations.js'
import type {GuestType} from '../domain/guest.js'
import type {TaskReport} from '../domain/task/task.js'
import type {Connection} from '../proxmox/connection.js'
import type {AroundWrite} from '../proxmox/engine.js'
import type {Recording} from './history/recording.js'
import type {Output} from './all-contexts/merge.js'
import type {ContextPart} from './all-contexts/command.js'
import type {Typed} from './ask-missing.js'
import type {CommandLine} from './usage-errors.js'
import type {Answers, Question} from './terminal/questions.js'
import type {WaitOptions} from '../services/operation/wait-options.js'
import {allowsRealHosts} from '../domain/shell/simulator-identity.js'
import type {ifExistsFlag, keepExistingFlag, listFlags, warningsFlag} from './flags.js'
import {StorageWatch} from '../proxmox/storage-watch.js'
import type {FilteredList} from '../domain/access/filtered-lists.js'

type Values = Record<string, unknown>

/** Frequent write requests that change no settings, and need not wait for the history to load. */
const ACTIONS = /^\/nodes\/[^/]+\/(qemu|lxc)\/\d+\/(status|agent)\/|\/(termproxy|vzdump)$/

/** The flags that this class reads. Only some commands declare those that are not global. */
type CommonFlags = GlobalFlags &
  Partial<Interfaces.InferredFlags<typeof ifExistsFlag & typeof keepExistingFlag & typeof listFlags>>

/** What a command that only reads returns: rows, the fields of one thing, or a single value such as an address. */
export type QueryKind = 'details' | 'list' | 'value'

/** Base of all commands: global flags, output, errors, exit codes and signals. `run()` returns the JSON; `present` sets the text for people. */
export abstract class BaseCommand<R extends object = object> extends Command {
  static override baseFlags = globalFlags

  readonly runtime: Runtime = runtimeOf(this.config)
  readonly interruption = new Interruption()
  /** Errors, notes, warnings and JSON use this automatically. Text for stdout must use it for its own suggestions. */
  hints = new Hints(this.runtime.platform, typedContext(this.argv))
  /** The history record that this command reverts. */
  protected undoOf: number | undefined
  /** False if the command changes only temporary resources, which `history` and `undo` should not know. */
  protected readonly isRecorded: boolean = true
  /** True if the command logs its work itself, and so needs no line for each step. */
  protected readonly hasOwnLog: boolean = false
  /** Set if the command only reads. `details` accepts `--json a,b`, and `--all-contexts` merges the rows of a `list`. */
  protected readonly queryKind: QueryKind | undefined = undefined
  /** The list that the login must see completely before `--if-exists` accepts that a target is absent. */
  protected readonly filteredList: FilteredList | undefined = undefined
  #part: ContextPart | undefined
  #recording: Promise<Recording> | undefined
  #flags: CommonFlags | undefined
  #jsonFields: readonly string[] | undefined
  #view: View<unknown> = {}
  #exitCode = 0
  #startedMs = 0
  #resultErrors: readonly Failure[] = []
  #isHandedOver = false
  #settings: ResultAsync<ContextSettings, Failure> | undefined
  #connection: Promise<Connection> | undefined
  #pve: Promise<Pve> | undefined
  readonly #storageWatch = new StorageWatch()
  readonly #connectionNotes = new ConnectionNotes((text) => this.progress.note(text))
  readonly #closers: (() => Promise<void> | void)[] = []
  /** Warnings from tasks that succeeded. */
  readonly #warnings: string[] = []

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
  protected get globals(): GlobalFlags {
    if (!this.#flags) throw new Error('parse() comes first')
    return this.#part === undefined ? this.#flags : {...this.#flags, 'no-input': true, quiet: true}
  }

  /** The fields that `--json a,b` selects. Available after `parse`. */
  protected get jsonFields(): readonly string[] | undefined {
    return this.#jsonFields
  }

  /** Words of the command, e.g. `proxmox`, `lxc`, `start`. They are for messages and records, and must not decide behavior. */
  protected get commandWords(): readonly string[] {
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
    const progress = createProgress(this.runtime, {...this.globals, hasOwnLog: this.hasOwnLog})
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
    this.#view = view as View<unknown>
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

  protected get environment(): AppEnvironment {
    return {...environmentOf(this.runtime, this.config), ignoreProject: this.#flags?.['no-project'] ?? false}
  }

  async settings(): Promise<ContextSettings> {
    if (this.#part !== undefined) return this.#part.context
    this.#settings ??= loadContext(this.environment, this.globals.context, (file) =>
      this.note(`ignoring contexts and images in ${file}; to approve the file: homelab config trust`),
    )
    return this.unwrap(await this.#settings)
  }

  protected async connection(): Promise<Connection> {
    const context = await this.settings()
    const aroundWrite: AroundWrite = async (request, send) =>
      !this.isRecorded || ACTIONS.test(request.path) ? send() : (await this.recording()).around(request, send)
    this.#connection ??= this.unwrap(this.tryConnection(context, aroundWrite))
    return this.#connection
  }

  recording(): Promise<Recording> {
    return (this.#recording ??= this.#record())
  }

  /**
   * Starts the record of this command for `history` and `undo`. The history module is loaded on the first write
   * request.
   */
  async #record(): Promise<Recording> {
    const {Recording} = await import('./history/recording.js')
    const command = this.commandWords.slice(this.commandWords[0] === 'proxmox' ? 1 : 0).join(' ')
    const startedAt = new Date(this.runtime.now()).toISOString()
    const about = {startedAt, command, endpoints: (await this.settings()).endpoints, ...defined({undoOf: this.undoOf})}
    const recording = new Recording(await this.pve(), about, this.environment)
    this.onClose(async () => {
      const problem = await recording.finish(this.interruption.stopped !== undefined)
      if (problem !== undefined) await this.warning(problem)
    })
    return recording
  }

  /** Opens a connection that is closed when the command ends. */
  protected async connectTo(context: ContextSettings): Promise<Connection> {
    return this.unwrap(this.tryConnection(context))
  }

  protected tryConnection(context: ContextSettings, aroundWrite?: AroundWrite): ResultAsync<Connection, Failure> {
    const {prompt, runtime, environment} = this
    const signal = this.interruption.requests
    const {debug} = this.globals
    const onSlowAnswer = (seconds: number) => this.#connectionNotes.slow(seconds)
    const onAnswer = () => this.#part?.watch.answered()
    const isOneOfSeveral = this.#part !== undefined
    const caller = {aroundWrite, debug, isOneOfSeveral, onAnswer, onSlowAnswer, prompt, runtime, signal, environment}
    return connect(context, {...caller, storageWatch: this.#storageWatch}).map((connection) => {
      this.onClose(() => connection.close())
      this.#part?.watch.start()
      return connection
    })
  }

  async pve(): Promise<Pve> {
    const jumpProbe = async () => (await import('./shell/jump.js')).contextProbe(this)
    this.#pve ??= this.connection().then((connection) => this.pveOf(connection, {...externalNetwork, jumpProbe}))
    return this.#pve
  }

  protected pveOf(connection: Connection, network = externalNetwork): Pve {
    return new Pve(connection, timingOf(this.runtime), {...network, allowsRealHosts: allowsRealHosts(this.runtime.env)})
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
    const {context, 'no-project': ignoresProject} = this.globals
    const hasContext = argv.some((word) => /^(-[qvny]*c|--context\b)/.test(word))
    const isTyped = context !== this.runtime.env['HOMELAB_CONTEXT']
    const inherited = [
      ...(context === undefined || !isTyped || hasContext ? [] : [`--context=${context}`]),
      ...(ignoresProject && !argv.includes('--no-project') ? ['--no-project'] : []),
    ]
    await this.config.runCommand(id, [...inherited, ...argv])
  }

  /** Prints the result before the command ends, so that a question can follow it. */
  protected async printNow(result: R): Promise<void> {
    this.#isHandedOver = true
    await this.#emit(result)
    this.runtime.setExitCode(this.#exitCode)
  }

  /** Sets an exit code for results that are printed like a success, e.g. differences. */
  endWith(code: number): void {
    this.#exitCode = code
  }

  /**
   * Declares failures that the result describes, such as those of single targets. They also go to stderr, unless its
   * reader already sees the text output.
   */
  repeatOnStderr(errors: readonly Failure[]): void {
    this.#resultErrors = errors
  }

  waitOptions(flags: WaitFlagValues): WaitOptions {
    // Deletes the cached names for shell completion, because the change may add or remove some.
    const names = `${this.config.cacheDir}/names`
    this.onClose(async () => {
      const {rm} = await import('node:fs/promises')
      await rm(names, {force: true, recursive: true}).catch(() => {})
    })
    const {hints, interruption, progress, runtime} = this
    const onWarning = (text: string): void => void this.#warnings.push(text)
    const connection = this.#connectionNotes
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
      hint: `To see the log: homelab proxmox task log ${shellWord(warned.upid)}`,
      upid: warned.upid,
      details: {result},
    })
  }

  /** Prints a line immediately, for streaming output; only in the format `table`. */
  protected line(text: string): void {
    if (this.format === 'table') this.runtime.stdout.write(`${printableLines(text)}\n`)
  }

  /** Like `line`, for prose, which is wrapped on a terminal. */
  protected paragraph(text: string): void {
    this.line(wrapProse(text, terminalWidth(this.runtime.stdout)))
  }

  /** Prints a note to stderr, unless `--quiet` is set. */
  note(text: string): void {
    this.noteVerbatim(this.hints.inText(text))
  }

  /** Like `note`, for text that quotes a server or a guest, such as a plan. */
  noteVerbatim(text: string): void {
    void this.#part?.warn(text)
    if (!this.globals.quiet) this.progress.note(text)
  }

  /** Prints a part of the result that is not data to stderr; only in the format `table`, because the others include it. */
  remark(text: string): void {
    if (this.format === 'table') this.runtime.stderr.write(`${printableLines(text)}\n`)
  }

  /** Prints details to stderr, with `--verbose`. */
  detail(text: string): void {
    if (this.globals.verbose || this.globals.debug) this.progress.note(text)
  }

  /** Prints a warning to stderr, unless `--quiet` is set. */
  warning(text: string): Promise<void> {
    return this.#warnVerbatim(this.hints.inText(text))
  }

  async #warnVerbatim(text: string): Promise<void> {
    if (this.#part !== undefined) return this.#part.warn(text)
    if (!this.globals.quiet) await reportLine('warning', text, this.runtime)
  }

  /** Prints an error to stderr, even with `--quiet`. @param withDocument also print it to stdout as JSON */
  printError(failed: Failure, withDocument = false): Promise<void> {
    return reportFailure(this.hints.inFields(failed), this.runtime, withDocument)
  }

  /** Warns if the server's clock differs from this machine's, for commands that compare ages. */
  protected async warnAboutClockSkew(): Promise<void> {
    const aheadMs = (await this.connection()).serverTime() - this.runtime.now()
    if (Math.abs(aheadMs) <= CLOCK_TOLERANCE_MS) return
    const apart = `${Math.round(Math.abs(aheadMs) / 60_000)} minutes ${aheadMs > 0 ? 'ahead of' : 'behind'}`
    await this.warning(`the server clock is ${apart} the clock of this machine; ages are based on the server clock`)
  }

  /** Warns about missing privileges if a list is empty, because Proxmox VE omits what a login may not see. */
  protected async warnIfLackingPrivileges(rows: readonly unknown[]): Promise<void> {
    if (rows.length > 0) return
    const {Visibility} = await import('../services/access/visibility.js')
    const remark = await (await this.use(Visibility)).remark()
    if (remark !== undefined) await this.warning(remark)
  }

  /** Adds the missing privilege, and the command that grants it, to a permission failure. */
  async withGrant(failed: Failure): Promise<Failure> {
    if (failed.kind !== 'permission' || this.#pve === undefined) return failed
    const {explainRefusal} = await import('./access/refusal.js')
    const {environment, runtime} = this
    const context = await this.settings()
    const typed = [...this.commandWords, ...this.argv]
    return explainRefusal(failed, await this.pve(), {
      context,
      environment,
      runtime,
      typed,
      commands: this.config.commands,
    })
  }

  /** Adds a function that is called when the command ends. The last one added is called first. */
  protected onClose(close: () => Promise<void> | void): void {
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
    const failed = await this.withGrant(await this.#failureFor(error))
    if (this.#flags) this.progress.stop()
    await this.#printWarnings()
    if (this.#flags?.debug ?? this.argv.includes('--debug')) this.#trace(error)
    const withDocument = this.#flags
      ? this.format === 'json' && this.#flags.jq === undefined
      : wantsErrorDocument(this.argv, this.runtime.env)
    await this.printError(failed, withDocument)
    this.runtime.setExitCode(exitCodeOf(failed))
  }

  protected override async parse<F extends Values, B extends Values, A extends Values>(
    options?: Interfaces.Input<F, B, A>,
    argv?: string[],
  ): Promise<Interfaces.ParserOutput<F, B, A>> {
    const input = options ?? (this.ctor as Interfaces.Input<F, B, A>)
    const allFlags = {...input.baseFlags, ...input.flags} as Interfaces.FlagInput
    const misplaced = misplacedFlag(this.id ?? '', argv ?? this.argv, allFlags)
    if (misplaced !== undefined) {
      // The `-c` of `sh -c` is not a context.
      this.hints = new Hints(this.runtime.platform, typedContext(misplaced.ownWords))
      this.fail(misplaced.failed)
    }

    const ignoredYes = ignoredYesFlag(input)
    const parsed = await this.#parseWithFields<F, B, A>(
      {
        ...input,
        // The line above copies only the class's own static members, not inherited ones.
        ...(input.strict !== undefined && {strict: input.strict}),
        args: withoutStdin(input.args),
        flags: withoutOpenChoices(nonGreedy(withHome(input.flags, this.config.home))),
        baseFlags: {...nonGreedy(withHome(input.baseFlags, this.config.home)), ...ignoredYes},
      } as Interfaces.Input<F, B, A>,
      argv ?? this.argv,
    )
    if (ignoredYes !== undefined) removeYes(parsed)
    settleFlags(parsed.flags, allFlags)
    const flags = commonFlagsOf(parsed)
    if (flags.json && flags.output !== undefined && flags.output !== 'json' && this.#flagWasTyped('output')) {
      this.fail('usage', `--json cannot be used with --output ${flags.output}`, {hint: 'omit one of them'})
    }

    this.#flags = flags
    if (!('all-contexts' in flags && flags['all-contexts']))
      this.hints = await hintsFor(this.runtime.platform, this.environment, flags.context)
    // Commands that only read can report a syntax error afterwards, and so start jq only once.
    if (flags.jq !== undefined && this.queryKind === undefined) {
      const {checkJq} = await import('./output/jq.js')
      await this.unwrap(checkJq(flags.jq, this.signal))
    }

    this.#startedMs = this.runtime.now()
    return parsed
  }

  /** Questions for the user, in addition to missing required arguments and flags. They are asked only on a terminal. */
  protected async questions(_typed: Typed): Promise<readonly Question[]> {
    return []
  }

  /** Called with the user's answers, before the command continues. */
  protected async answered(_answers: Answers): Promise<void> {}

  /** Accepts `--json a,b` in list, show and status commands. Others would report a wrong field only after making their change. */
  async #parseWithFields<F extends Values, B extends Values, A extends Values>(
    input: Interfaces.Input<F, B, A>,
    argv: string[],
    surplus?: string,
  ): Promise<Interfaces.ParserOutput<F, B, A>> {
    const flags = {...input.baseFlags, ...input.flags} as Interfaces.FlagInput
    const hasFields = 'columns' in flags || this.queryKind === 'details'
    const line = hasFields ? takeJsonFields(argv, flags, surplus) : {argv}
    this.#jsonFields = line.fields
    const withValue = booleanWithValue(line.argv, flags)
    if (withValue !== undefined) {
      const {valueOfBoolean} = await import('./usage-errors.js')
      this.fail(valueOfBoolean(withValue, this.#commandLine()))
    }

    return this.#parseOrAsk<F, B, A>(input, line.argv).catch((error: Error & {args?: string[]}) => {
      const rejected = error.constructor.name === 'UnexpectedArgsError' ? (error.args ?? []) : []
      if (!hasFields || line.fields !== undefined || surplus !== undefined || rejected.length !== 1) throw error
      return this.#parseWithFields<F, B, A>(input, argv, rejected[0])
    })
  }

  async #parseOrAsk<F extends Values, B extends Values, A extends Values>(
    input: Interfaces.Input<F, B, A>,
    argv: string[],
  ): Promise<Interfaces.ParserOutput<F, B, A>> {
    const parse = (from: typeof input, words: string[]) => super.parse<F, B, A>(from, words).then(inTypedOrder)
    const {env, stderr, stdin} = this.runtime
    const isSilenced = argv.includes('--no-input') || (env['HOMELAB_NO_INPUT'] ?? '') !== ''
    if (!stdin.isTTY || !stderr.isTTY || isSilenced) return parse(input, argv)
    const complete = await parse(input, argv).catch((error: Error) => error)
    if (complete instanceof Error && !/^(RequiredArgs|FailedFlagValidation)Error$/.test(complete.constructor.name))
      throw complete
    const typed =
      complete instanceof Error ? await parse(withoutRequired(input as object) as typeof input, argv) : complete
    this.#flags ??= commonFlagsOf(typed)
    const own = await this.questions(typed)
    if (!(complete instanceof Error) && own.length === 0) return complete
    const {askMissing, lineWith} = await import('./ask-missing.js')
    const {commandWords, config, ctor, signal} = this
    const {bin, cacheDir, root} = config
    const line = {words: [bin, ...commandWords], command: ctor, root, names: `${cacheDir}/names`, signal}
    this.progress.stop()
    const completed = await askMissing(line, typed, own)
    if (completed === undefined) return this.fail('interrupted', 'cancelled')
    await this.answered(completed.answers)
    const all = [...argv, ...completed.words]
    this.note(`$ ${lineWith(line, all)}`)
    return parse(input, all)
  }

  /**
   * True if `--if-exists` or `--if-not-exists` accepts the failure, which is then printed as a note. Ends the command
   * if a missing target may only be hidden from this login.
   */
  protected async tolerates(failed: Failure): Promise<boolean> {
    const flag = failed.kind === 'not-found' ? 'if-exists' : 'if-not-exists'
    if (failed.isDefinite !== true || this.#flags?.[flag] !== true) return false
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
    if (this.#flags?.['if-exists'] !== true || names.length === 1) return names
    const remaining: string[] = []
    for (const name of names) {
      const found = await find(name)
      if (found.isOk() || !(await this.tolerates(found.error))) remaining.push(name)
    }

    return remaining
  }

  /** Runs the command for one of all contexts, without prompts or output. Call `close` afterwards. */
  async runAsPart(part: ContextPart): Promise<Output> {
    this.#part = part
    this.hints = new Hints(this.runtime.platform, part.context.name)
    return this.#outputOf(await this.run())
  }

  #outputOf(result: R): Output {
    const value = this.hints.inFields(result)
    const {rows} = this.#view
    const shownRows = rows === (result as unknown) ? (value as unknown[]) : this.hints.inFields(rows)
    return {value, view: {...this.#view, ...defined({rows: shownRows})}, exitCode: this.#exitCode}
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
      renderOptions: this.#renderOptions(),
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
    const first = await this.interruption.orStopped(work)
    if (first !== 'grace-over') return first
    work.catch(() => {})
    this.onClose(() =>
      this.runtime.exit(
        this.interruption.stopped === 'terminated' ? 143 : this.interruption.stopped === 'interrupted' ? 130 : 0,
      ),
    )
    throw new CommandError(this.interruption.asFailure())
  }

  async #printWarnings(): Promise<void> {
    for (const text of this.#warnings.splice(0)) await this.#warnVerbatim(text)
  }

  #renderOptions(): RenderOptions {
    const {stdout} = this.runtime
    return {
      format: this.format,
      header: !(this.#flags?.['no-header'] ?? false),
      signal: this.signal,
      ...(this.#flags?.jq === undefined ? {} : {jq: this.#flags.jq}),
      ...(this.#flags?.columns === undefined ? {} : {columns: this.#flags.columns}),
      ...(this.#flags?.sort === undefined ? {} : {sort: this.#flags.sort}),
      ...defined({terminalWidth: terminalWidth(stdout)}),
      ...(this.#jsonFields !== undefined && {fields: this.#jsonFields, command: this.ctor}),
      wide: this.#flags?.wide === true || this.#flags?.output === 'wide',
      colored: wantsColor(stdout, this.runtime.env),
    }
  }

  async #emit(result: R): Promise<void> {
    if (this.#flags) this.progress.stop()
    await this.#printWarnings()
    if (this.#resultErrors.length > 0 && (this.format !== 'table' || !isOutputMerged(this.runtime)))
      for (const failed of this.#resultErrors) await this.printError(failed)
    const {stdout} = this.runtime
    const {value, view} = this.#outputOf(result)
    const output = await this.unwrap(render(value, view, this.#renderOptions()))
    if (output !== '') stdout.write(output)
    const rows = (this.#view.rows ?? result) as unknown
    if (this.format === 'table' && this.#view.empty !== undefined && Array.isArray(rows) && rows.length === 0) {
      this.note(this.#view.empty)
    }
  }

  async #failureFor(error: unknown): Promise<Failure> {
    const cause = error instanceof CommandError ? error.failure : await this.#usageFailure(error)
    const failed = withSeparatorHint(cause, this.id ?? '', this.argv, this.runtime.platform)
    return this.interruption.stopped === undefined
      ? this.interruption.withRunning(failed)
      : this.interruption.asFailure(failed)
  }

  async #usageFailure(error: unknown): Promise<Failure> {
    const {failureOf} = await import('./usage-errors.js')
    return failureOf(error, this.#commandLine())
  }

  #commandLine(): CommandLine {
    const id = (this.id ?? '').replaceAll(':', ' ')
    const flags = Object.entries({...this.ctor.flags, ...this.ctor.baseFlags}).flatMap(([name, flag]) =>
      flag.type === 'boolean' && flag.allowNo === true ? [name, `no-${name}`] : [name],
    )
    return {
      command: `${this.config.bin} ${id}`.trim(),
      flags,
      args: Object.keys(this.ctor.args),
      argv: this.argv,
    }
  }

  #trace(error: unknown): void {
    if (!(error instanceof Error)) return
    const {cause} = error
    const causes = cause instanceof Error ? `\ncaused by: ${cause.stack ?? cause.message}` : ''
    this.runtime.stderr.write(`${printableLines(`${error.stack ?? error.message}${causes}`)}\n`)
  }

  #flagWasTyped(name: string): boolean {
    return this.argv.some((word) => word === `--${name}` || word.startsWith(`--${name}=`) || /^-[qvny]*o/.test(word))
  }
}

function isLoadedConfig(options: Interfaces.LoadOptions | undefined): options is Interfaces.Config {
  return typeof options === 'object' && options !== null && 'runCommand' in options
}

/** Every command inherits the global flags, which the generic signature of oclif's `parse` cannot express. */
function commonFlagsOf({flags}: Typed): CommonFlags {
  return flags as CommonFlags
}
