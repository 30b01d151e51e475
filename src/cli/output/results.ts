import {failureExitCode, EXIT_CODES, failureDocument, type Failure} from '../../domain/failure.js'
import {joinProse, type Prose} from '../../domain/text/advice.js'
import type {TargetResult} from '../../services/operation/fan-out.js'
import type {BaseCommand} from '../base-command.js'
import type {View} from './format.js'

/** The JSON result of a command with several targets. */
export interface Results<T> {
  readonly results: readonly (
    | ({readonly target: string; readonly ok: true} & T)
    | ({readonly target: string; readonly ok: false} & ReturnType<typeof failureDocument>)
  )[]
  readonly summary: {readonly ok: number; readonly failed: number; readonly skipped?: number}
}

/**
 * Summarizes the outcomes of several targets.
 * @param requested number of targets; missing ones count as skipped
 */
export function summarizeResults<T extends object>(done: readonly TargetResult<T>[], requested: number): Results<T> {
  const failed = done.filter((result) => !result.ok).length
  return {
    results: done.map((result) =>
      result.ok
        ? {target: result.target, ok: true, ...result.value}
        : {target: result.target, ok: false, ...failureDocument(result.error)},
    ),
    summary: {ok: done.length - failed, failed, ...(requested > done.length && {skipped: requested - done.length})},
  }
}

/** Output of `--dry-run` for several targets. */
export function markAsPreviews<P extends object>(
  planned: readonly TargetResult<P>[],
): TargetResult<P & {readonly dryRun: true}>[] {
  return planned.map((outcome) => (outcome.ok ? {...outcome, value: {dryRun: true, ...outcome.value}} : outcome))
}

interface ShowOptions {
  readonly exitCode?: number
  /** Converts a result to its row, for formats that print rows. */
  readonly row?: ((result: object) => object) | undefined
}

/** Prints the result for each target, and sets the exit code. */
export function showResults<T extends object>(
  command: BaseCommand,
  done: readonly TargetResult<T>[],
  requested: number,
  view: Pick<View, 'nameKey' | 'text'>,
  {exitCode = exitCodeOfResults(done, requested), row}: ShowOptions = {},
): Results<T> {
  const {stopped} = command.interruption
  command.endWith(stopped === 'interrupted' || stopped === 'terminated' ? EXIT_CODES[stopped] : exitCode)
  command.repeatOnStderr(targetErrors(done))
  const document = summarizeResults(done, requested)
  const rows = row === undefined ? document.results : document.results.map((result) => row(result))
  return command.present<Results<T>, object>(document, {...view, rows})
}

/** Starts a message with its target, unless it already starts with that guest's label. */
function withTarget(target: string, {message}: Failure): string {
  return message.startsWith(`${target} (`) ? message : `${target}: ${message}`
}

/** Returns the failures among several results, each with its target at the start of the message. */
export function targetErrors(done: readonly TargetResult<unknown>[]): Failure[] {
  const failures = done.filter((result) => !result.ok)
  return failures.map(({error, target}) => ({...error, message: withTarget(target, error)}))
}

/**
 * Describes the failure of one of several targets, with the commands to continue waiting for its task, to read its log, or to get
 * a missing privilege.
 */
export function failedText({error, target}: {readonly error: Failure; readonly target: string}): Prose {
  const line = withTarget(target, error)
  const more = error.upid === undefined ? undefined : (error.hint ?? `task: ${error.upid}`)
  const needsHint =
    error.details?.reason === 'privilege-missing' ||
    error.details?.logFile !== undefined ||
    error.details?.completed !== undefined
  const hint = needsHint ? error.hint : undefined
  return joinProse([line, more ?? hint], '\n  ')
}

/** Exit code of several results: 0 if all succeeded, 9 if some did. If all failed, the code that they share, or 9. */
export function exitCodeOfResults(done: readonly TargetResult<unknown>[], requested: number): number {
  const failures = done.filter((result) => !result.ok).map(({error}) => error)
  if (failures.length === 0) return 0

  const codes = new Set(failures.map((failed) => failureExitCode(failed)))
  const [only] = codes
  const haveAllFailed = failures.length === requested && failures.length === done.length
  return haveAllFailed && codes.size === 1 && only !== undefined ? only : EXIT_CODES.partial
}
