import type {Command} from '@oclif/core'
import type {Result} from 'neverthrow'
import {defined} from '../domain/defined.js'
import type {Failure} from '../domain/failure.js'
import type {Prose} from '../domain/text/advice.js'
import {redact} from '../domain/text/redact.js'
import type {WorkLog} from '../repositories/work-log.js'
import type {Output} from './all-contexts/merge.js'
import type {CommandParser} from './command-parser.js'
import type {GlobalFlags} from './global-flags.js'
import {wantsErrorDocument, type OutputFormat, type View} from './output/format.js'
import type {Hints} from './output/hints.js'
import {render, type RenderOptions} from './output/render.js'
import {reportLine} from './output/report.js'
import {printableLines} from './output/text-width.js'
import {terminalWidth} from './output/wrap.js'
import {isOutputMerged, wantsColor, type Runtime} from './process/runtime.js'
import type {CommandSession} from './session.js'
import type {Progress} from './terminal/progress.js'
import {filterFailedAfterChange} from './work-done.js'

/** The members of `BaseCommand` that this file uses. Importing the class would create a cycle. */
interface Host {
  readonly argv: string[]
  readonly commandWords: readonly string[]
  readonly isQuery: boolean
  readonly workLogs: readonly WorkLog[]
  readonly format: OutputFormat
  readonly globals: GlobalFlags
  readonly hints: Hints
  readonly progress: Progress
  readonly runtime: Runtime
  readonly signal: AbortSignal
  unwrap<T>(result: Result<T, Failure>): T
  note(text: Prose): void
  remark(text: Prose): void
  printError(failed: Failure, withDocument?: boolean): Promise<void>
}

/** Collects what a command prints when it ends, and prints it in the requested format. */
export class Printer {
  view: View<unknown> = {}
  exitCode = 0
  /** Failures that the result describes, such as those of single targets. */
  resultErrors: readonly Failure[] = []
  /** Warnings from tasks that succeeded. */
  readonly warnings: Prose[] = []

  constructor(
    private readonly command: Host,
    private readonly definition: typeof Command,
    private readonly parser: CommandParser,
    private readonly session: CommandSession,
  ) {}

  async printResult(result: object): Promise<void> {
    if (this.parser.flags) this.command.progress.stop()

    await this.printWarnings()
    if (this.resultErrors.length > 0 && (this.command.format !== 'table' || !isOutputMerged(this.command.runtime))) {
      for (const failed of withEachHintOnce(this.resultErrors)) await this.command.printError(failed)
    }

    const {stdout} = this.command.runtime
    const {value, view} = this.buildOutput(result)
    const rendered = await render(value, view, this.renderOptions())
    const output = this.command.unwrap(rendered.mapErr((failed) => this.explainOutputFailure(failed, result)))
    if (output !== '') stdout.write(output)

    const rows = (this.view.rows ?? result) as unknown
    if (this.command.format === 'table' && this.view.empty !== undefined && Array.isArray(rows) && rows.length === 0) {
      this.command.note(this.view.empty)
    }

    const {flags} = this.parser
    if (flags?.['dry-run'] && !flags['print-native']) this.command.remark('dry run: nothing was changed')
  }

  /** Exit code 2 would tell a script that nothing was changed. */
  private explainOutputFailure(failed: Failure, result: object): Failure {
    const {commandWords, isQuery, workLogs} = this.command
    const {flags} = this.parser
    if (flags?.jq === undefined || failed.kind !== 'usage' || isQuery || flags['dry-run']) return failed

    // Changes on this machine send no request, but their commands have a preview or say so in their result.
    const changed = 'changed' in result ? result.changed : undefined
    const hasChanged = changed ?? (this.session.hasWritten || 'dry-run' in (this.definition.flags ?? {}))
    return hasChanged === false ? failed : filterFailedAfterChange(commandWords, workLogs)
  }

  buildOutput(result: object): Output {
    const {hints} = this.command
    const value = hints.inFields(result)
    const {footer, headline, rows, text} = this.view
    const shownRows = rows === (result as unknown) ? (value as unknown[]) : hints.inFields(rows)
    const texts = hints.inFields({footer, headline, text})
    return {value, view: {...this.view, ...defined({...texts, rows: shownRows})}, exitCode: this.exitCode}
  }

  renderOptions(): RenderOptions {
    const {stdout} = this.command.runtime
    return {
      format: this.command.format,
      header: !(this.parser.flags?.['no-header'] ?? false),
      hints: this.command.hints,
      signal: this.command.signal,
      ...(this.parser.flags?.jq === undefined ? {} : {jq: this.parser.flags.jq}),
      ...(this.parser.flags?.columns === undefined ? {} : {columns: this.parser.flags.columns}),
      ...(this.parser.flags?.sort === undefined ? {} : {sort: this.parser.flags.sort}),
      ...defined({terminalWidth: terminalWidth(stdout)}),
      ...(this.parser.jsonFields !== undefined && {fields: this.parser.jsonFields, command: this.definition}),
      wide: this.parser.flags?.wide === true || this.parser.flags?.output === 'wide',
      nowMs: this.command.runtime.now(),
      colored: wantsColor(stdout, this.command.runtime.env),
    }
  }

  private async printWarnings(): Promise<void> {
    const distinct = new Map(this.warnings.splice(0).map((text) => [String(text), text]))
    for (const text of distinct.values()) await this.warn(text)
  }

  async warn(warning: Prose): Promise<void> {
    const text = this.command.hints.adapt(warning)
    if (this.session.part !== undefined) return this.session.part.warn(text)
    if (!this.command.globals.quiet) await reportLine('warning', text, this.command.runtime)
  }

  /** Prints the failure that ends the command, and with `--debug` the stack of its error. */
  async printFailure(failed: Failure, error: Error): Promise<void> {
    if (this.parser.flags) this.command.progress.stop()

    await this.printWarnings()
    if (this.parser.flags?.debug ?? this.command.argv.includes('--debug')) this.trace(error)

    const withDocument = this.parser.flags
      ? this.command.format === 'json' && this.parser.flags.jq === undefined
      : wantsErrorDocument(this.command.argv, this.command.runtime.env)
    await this.command.printError(failed, withDocument)
  }

  private trace(error: unknown): void {
    if (!(error instanceof Error)) return

    const {cause} = error
    const causes = cause instanceof Error ? `\ncaused by: ${cause.stack ?? cause.message}` : ''
    // The parser quotes the words that it rejects, and `NAME=VALUE` may contain a password.
    const assignments = this.command.argv.filter((word) => word.includes('='))
    const trace = redact(`${error.stack ?? error.message}${causes}`, assignments)
    this.command.runtime.stderr.write(`${printableLines(trace)}\n`)
  }
}

/** Leaves a hint that several failures share only with the last of them. */
function withEachHintOnce(failures: readonly Failure[]): Failure[] {
  const lastWith = new Map(failures.map((failed) => [String(failed.hint), failed]))
  return failures.map((failed) => {
    const {hint, ...rest} = failed
    return lastWith.get(String(hint)) === failed ? failed : rest
  })
}
