import type {Command, Interfaces} from '@oclif/core'
import type {Result} from 'neverthrow'
import type {AppEnvironment} from '../config/locations.js'
import type {failure, Failure} from '../domain/failure.js'
import {homelab, prose} from '../domain/text/advice.js'
import {redactVariables} from '../domain/text/redact.js'
import type {Typed} from './ask-missing.js'
import {CommandError} from './command-error.js'
import {hintsFor} from './connect.js'
import {booleanWithValue, takeJsonFields} from './flag-values.js'
import type {dryRunFlag, ifExistsFlag, keepExistingFlag, listFlags, nativeFlag} from './flags.js'
import type {GlobalFlags} from './global-flags.js'
import {typedContext} from './leading-context.js'
import {withoutOpenChoices} from './open-choices.js'
import {Hints} from './output/hints.js'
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
import type {Runtime} from './process/runtime.js'
import {misplacedFlag, withSeparatorHint} from './remote-command.js'
import type {Progress} from './terminal/progress.js'
import type {Answers, Question} from './terminal/questions.js'
import type {UsageContext} from './usage-errors.js'

export type ParsedValues = Record<string, unknown>

/** The flags that `BaseCommand` reads. Only some commands declare those that are not global. */
export type CommonFlags = GlobalFlags &
  Partial<
    Interfaces.InferredFlags<
      typeof dryRunFlag & typeof ifExistsFlag & typeof keepExistingFlag & typeof listFlags & typeof nativeFlag
    >
  >

/** What a command that only reads returns: rows, or the fields of one thing. */
export type QueryKind = 'details' | 'list'

/** The members of `BaseCommand` that this file uses. Importing the class would create a cycle. */
interface Host extends Pick<Command, 'argv' | 'config'> {
  readonly commandWords: readonly string[]
  readonly environment: AppEnvironment
  readonly globals: GlobalFlags
  readonly progress: Progress
  readonly runtime: Runtime
  readonly signal: AbortSignal
  hints: Hints
  unwrap<T>(result: PromiseLike<Result<T, Failure>>): Promise<T>
  note(text: string): void
  fail(failed: Failure): never
  fail(...what: Parameters<typeof failure>): never
}

/** The protected members of the command that take part in parsing. */
interface Hooks {
  /** oclif's own parser. */
  parse<F extends ParsedValues, B extends ParsedValues, A extends ParsedValues>(
    input: Interfaces.Input<F, B, A>,
    argv: string[],
  ): Promise<Interfaces.ParserOutput<F, B, A>>
  queryKind(): QueryKind | undefined
  questions(typed: Typed): Promise<readonly Question[]>
  answered(answers: Answers): Promise<void>
}

/** Parses the command line of one command, and asks for what is missing on a terminal. */
export class CommandParser {
  /** Undefined until the command line is parsed. */
  flags: CommonFlags | undefined
  /** The fields that `--json a,b` selects. */
  jsonFields: readonly string[] | undefined

  constructor(
    private readonly command: Host,
    private readonly definition: typeof Command,
    private readonly hooks: Hooks,
  ) {}

  private get commandId(): string {
    return this.command.commandWords.join(':')
  }

  async parse<F extends ParsedValues, B extends ParsedValues, A extends ParsedValues>(
    input: Interfaces.Input<F, B, A>,
    argv: string[],
  ): Promise<Interfaces.ParserOutput<F, B, A>> {
    const allFlags = {...input.baseFlags, ...input.flags} as Interfaces.FlagInput
    const misplaced = misplacedFlag(this.commandId, argv, allFlags)
    if (misplaced !== undefined) {
      // The `-c` of `sh -c` is not a context.
      this.command.hints = new Hints(this.command.runtime.platform, typedContext(misplaced.ownWords))
      this.command.fail(misplaced.failed)
    }

    const ignoredYes = ignoredYesFlag(input)
    const parsed = await this.parseWithFields<F, B, A>(
      {
        ...input,
        // The line above copies only the class's own static members, not inherited ones.
        ...(input.strict !== undefined && {strict: input.strict}),
        args: withoutStdin(input.args),
        flags: withoutOpenChoices(nonGreedy(withHome(input.flags, this.command.config.home))),
        baseFlags: {...nonGreedy(withHome(input.baseFlags, this.command.config.home)), ...ignoredYes},
      } as Interfaces.Input<F, B, A>,
      argv,
    )
    if (ignoredYes !== undefined) removeYes(parsed)

    settleFlags(parsed.flags, allFlags)
    const flags = pickCommonFlags(parsed)
    if (flags.json && flags.output !== undefined && flags.output !== 'json' && this.flagWasTyped('output')) {
      this.command.fail('usage', `--json cannot be used with --output ${flags.output}`, {hint: 'omit one of them'})
    }

    this.flags = flags
    if (!('all-contexts' in flags && flags['all-contexts'])) {
      this.command.hints = await hintsFor(this.command.runtime.platform, this.command.environment, flags.context)
    }

    // Commands that only read can report a syntax error afterwards, and so start jq only once.
    if (flags.jq !== undefined && this.hooks.queryKind() === undefined) {
      const {checkJq} = await import('./output/jq.js')
      await this.command.unwrap(checkJq(flags.jq, this.command.signal))
    }

    return parsed
  }

  /** Accepts `--json a,b` in list, show and status commands. Others would report a wrong field only after making their change. */
  private async parseWithFields<F extends ParsedValues, B extends ParsedValues, A extends ParsedValues>(
    input: Interfaces.Input<F, B, A>,
    argv: string[],
    surplus?: string,
  ): Promise<Interfaces.ParserOutput<F, B, A>> {
    const flags = {...input.baseFlags, ...input.flags} as Interfaces.FlagInput
    const hasFields = 'columns' in flags || this.hooks.queryKind() === 'details'
    const line = hasFields ? takeJsonFields(argv, flags, surplus) : {argv}
    this.jsonFields = line.fields
    const withValue = booleanWithValue(line.argv, flags)
    if (withValue !== undefined) {
      const {valueOfBoolean} = await import('./usage-errors.js')
      this.command.fail(valueOfBoolean(withValue, this.commandLine()))
    }

    return this.parseOrAsk<F, B, A>(input, line.argv).catch((error: Error & {args?: string[]}) => {
      const rejected = error.constructor.name === 'UnexpectedArgsError' ? (error.args ?? []) : []
      if (!hasFields || line.fields !== undefined || surplus !== undefined || rejected.length !== 1) throw error
      return this.parseWithFields<F, B, A>(input, argv, rejected[0])
    })
  }

  private async parseOrAsk<F extends ParsedValues, B extends ParsedValues, A extends ParsedValues>(
    input: Interfaces.Input<F, B, A>,
    argv: string[],
  ): Promise<Interfaces.ParserOutput<F, B, A>> {
    const parse = (from: typeof input, words: string[]) => this.hooks.parse<F, B, A>(from, words).then(inTypedOrder)
    const {runtime} = this.command
    const isSilenced = argv.includes('--no-input') || (runtime.env['HOMELAB_NO_INPUT'] ?? '') !== ''
    // stdin comes last, because opening it takes 3% of a short command's time.
    if (isSilenced || !runtime.stderr.isTTY || !runtime.stdin.isTTY) return parse(input, argv)

    const complete = await parse(input, argv).catch((error: Error) => error)
    if (complete instanceof Error && !/^(RequiredArgs|FailedFlagValidation)Error$/.test(complete.constructor.name)) {
      throw complete
    }

    const typed =
      complete instanceof Error ? await parse(withoutRequired(input as object) as typeof input, argv) : complete
    this.flags ??= pickCommonFlags(typed)
    const own = await this.hooks.questions(typed)
    if (!(complete instanceof Error) && own.length === 0) return complete

    const {askMissing} = await import('./ask-missing.js')
    const {commandWords, config, signal} = this.command
    const {cacheDir, root} = config
    const line = {words: commandWords, command: this.definition, root, names: `${cacheDir}/names`, signal}
    this.command.progress.stop()
    const completed = await askMissing(line, typed, own)
    if (completed === undefined) return this.command.fail('interrupted', 'cancelled')

    await this.hooks.answered(completed.answers)
    const all = [...argv, ...completed.words]
    this.command.note(`$ ${String(this.command.hints.adapt(homelab`${commandWords} ${redactVariables(all)}`))}`)
    return parse(input, all)
  }

  /** Returns the flags that give another command the same context and config files, unless its `argv` has them. */
  inheritedFlags(argv: readonly string[]): string[] {
    const {context, 'no-project': ignoresProject} = this.command.globals
    const hasContext = argv.some((word) => /^(-[qvny]*c|--context\b)/.test(word))
    const isTyped = context !== this.command.runtime.env['HOMELAB_CONTEXT']
    return [
      ...(context === undefined || !isTyped || hasContext ? [] : [`--context=${context}`]),
      ...(ignoresProject && !argv.includes('--no-project') ? ['--no-project'] : []),
    ]
  }

  /** Returns the failure for an error that ended the command. Those of oclif's parser become usage failures. */
  async failureFor(error: unknown): Promise<Failure> {
    const cause = error instanceof CommandError ? error.failure : await this.usageFailure(error)
    return withSeparatorHint(
      this.withGuestHint(cause),
      this.commandId,
      this.command.argv,
      this.command.runtime.platform,
    )
  }

  /** If `vm start` was given a container, names the command for both types. It may change things, so it has no arguments. */
  private withGuestHint(failed: Failure): Failure {
    const words = this.command.commandWords.slice(2)
    const hasTwin = this.command.config.findCommand(['proxmox', 'guest', ...words].join(':')) !== undefined
    if (failed.details?.reason !== 'other-guest-type' || !hasTwin) return failed
    return {...failed, hint: prose`For both VMs and containers, use: ${homelab`proxmox guest ${words}`}`}
  }

  private async usageFailure(error: unknown): Promise<Failure> {
    const {failureFromError} = await import('./usage-errors.js')
    const {helpMatchesHint} = await import('./help-matches.js')
    const {commonFlags} = await import('./common-flags.js')
    const {flagWithValue} = await import('./flag-value-search.js')
    const flags = Object.entries(this.definition.flags ?? {}).map(([name, flag]) => ({...flag, name}))
    const common = commonFlags(this.commandId, flags as Command.Flag.Any[])
    return failureFromError(error, {
      ...this.commandLine(),
      valueFlags: common.filter(({hidden, type}) => type === 'option' && !hidden).map(({name}) => name),
      searchValues: (typed) => flagWithValue(typed, this.definition, this.commandLine().flags),
      searchHelp: (query) => helpMatchesHint(this.command.config, query),
    })
  }

  private commandLine(): UsageContext {
    const flags = Object.entries({...this.definition.flags, ...this.definition.baseFlags}).flatMap(([name, flag]) =>
      flag.type === 'boolean' && flag.allowNo === true ? [name, `no-${name}`] : [name],
    )
    return {
      command: this.command.commandWords.filter(Boolean),
      flags,
      args: Object.keys(this.definition.args),
      argv: this.command.argv,
    }
  }

  private flagWasTyped(name: string): boolean {
    return this.command.argv.some(
      (word) => word === `--${name}` || word.startsWith(`--${name}=`) || /^-[qvny]*o/.test(word),
    )
  }
}

/** Every command inherits the global flags, which the generic signature of oclif's `parse` cannot express. */
function pickCommonFlags({flags}: Typed): CommonFlags {
  return flags as CommonFlags
}
