import {err, errAsync, type Err, type ResultAsync} from 'neverthrow'
import type {FailureDetails, FailureReason} from './failure-details.js'
import type {Prose} from './text/advice.js'

/** `error.code` in the JSON; decides the exit code. Released kinds keep their name and exit code. */
export type FailureKind = keyof typeof EXIT_CODES

export interface Failure {
  readonly kind: FailureKind
  /** What failed. One sentence, without secrets. */
  readonly message: string
  /** What to do next, with a command if possible. */
  readonly hint?: Prose
  /** The part of `hint` that removes what a killed or failed task has left. Keep it if you replace the hint. */
  readonly cleanup?: Prose
  /** The failed or running task. */
  readonly upid?: string
  /** The last lines of the failed task's log. */
  readonly taskLog?: readonly string[]
  /**
   * True on `not-found` and `already-exists` if a complete list was searched for the target itself. Only these failures
   * satisfy `--if-exists` and `--if-not-exists`. False if the target may exist nevertheless, e.g. on an offline node.
   */
  readonly isDefinite?: boolean
  /** Facts for scripts, and for predicates such as `hasTaskEnded`. */
  readonly details?: FailureDetails
}

export const EXIT_CODES = {
  unexpected: 1,
  differences: 1,
  usage: 2,
  'invalid-parameter': 2,
  unreachable: 3,
  'certificate-changed': 3,
  'certificate-untrusted': 3,
  'protocol-error': 3,
  authentication: 4,
  permission: 4,
  'not-found': 5,
  conflict: 6,
  'already-exists': 6,
  'ambiguous-name': 6,
  'vmid-conflict': 6,
  locked: 6,
  'digest-changed': 6,
  'task-failed': 7,
  refused: 8,
  'no-quorum': 8,
  'no-capacity': 8,
  'node-offline': 8,
  protected: 8,
  'not-supported': 8,
  'warnings-as-errors': 8,
  partial: 9,
  'check-failed': 10,
  'rolled-back': 11,
  'outcome-unknown': 12,
  'rollback-failed': 12,
  'upgrade-stopped': 12,
  'config-invalid': 78,
  timeout: 124,
  'command-not-found': 127,
  interrupted: 130,
  terminated: 143,
} as const

export function failure(kind: FailureKind, message: string, extras: Omit<Failure, 'kind' | 'message'> = {}): Failure {
  return {kind, message, ...extras}
}

/** Returns a failed Result. Takes the arguments of `failure`. */
export function fail<T = never>(...what: Parameters<typeof failure>): Err<T, Failure> {
  return err(failure(...what))
}

/** Returns a failed ResultAsync. Takes the arguments of `failure`. */
export function failAsync<T = never>(...what: Parameters<typeof failure>): ResultAsync<T, Failure> {
  return errAsync(failure(...what))
}

/** Adds details to a failure. Unlike a spread in a callback or a variable, it lets the compiler check the keys. */
export function withDetails(failed: Failure, details: FailureDetails): Failure {
  return {...failed, details: {...failed.details, ...details}}
}

/** Removes secrets from every text of a failure that can quote a program or a server. */
export function withoutSecrets(failed: Failure, remove: (text: string) => string): Failure {
  const cleaned = {...failed, message: remove(failed.message)}
  const stderr = failed.details?.stderr
  return stderr === undefined ? cleaned : withDetails(cleaned, {stderr: remove(stderr)})
}

/**
 * Returns what a failed program has printed, to be matched in that program's `*-messages.ts`. The error of a library or a
 * server has no `stderr`, and is quoted in the message.
 */
export function errorOutput({details, message}: Failure): string {
  return details?.stderr ?? message
}

/** Returns the error output of a program that has exited by itself, or else the message, which says what happened. */
export function programErrorText({details = {}, kind, message}: Failure): string {
  const {exitCode, signal, stderr = ''} = details
  const hasExited = kind === 'task-failed' && exitCode !== undefined && signal === undefined
  return hasExited && stderr !== '' ? stderr : message
}

/** True if the failure has one of these reasons. */
export function hasReason({details}: Failure, reasons: readonly FailureReason[]): boolean {
  return details?.reason !== undefined && reasons.includes(details.reason)
}

/** True if the failure comes from a task whose end was seen. Otherwise a task may still be running. */
export function hasTaskEnded({details}: Failure): boolean {
  return details?.exitStatus !== undefined
}

/** True if only a step after the change has failed, so the change must not be repeated. */
export function wasChangeMade({details}: Failure): boolean {
  return details?.done === true
}

const UNKNOWN_OUTCOME_KINDS: ReadonlySet<FailureKind> = new Set([
  'interrupted',
  'node-offline',
  'outcome-unknown',
  'protocol-error',
  'terminated',
  'timeout',
  'unreachable',
])

/** True if it is unknown whether the request was carried out, because only the reply is missing. */
export function isOutcomeUnknown({kind}: Failure): boolean {
  return UNKNOWN_OUTCOME_KINDS.has(kind)
}

export function failureExitCode(f: Failure): number {
  return EXIT_CODES[f.kind]
}

/** The JSON document that describes a failure; undefined values are omitted. */
export function failureDocument(failed: Failure) {
  const {details, hint, kind, message, taskLog, upid} = failed
  return {
    error: {
      code: kind,
      message,
      ...(hint === undefined ? {} : {hint}),
      exitCode: failureExitCode(failed),
      ...(upid === undefined ? {} : {upid}),
      ...(taskLog === undefined ? {} : {taskLog}),
      ...(details === undefined ? {} : {details}),
    },
  }
}

export interface ExitCodeMeaning {
  readonly code: number
  readonly meaning: string
  /** The `error.code` values that end with this exit code. */
  readonly kinds: readonly FailureKind[]
}

const MEANINGS: readonly (readonly [number, string])[] = [
  [0, 'success, or nothing to do'],
  [1, 'unexpected error, or a diff command found differences'],
  [2, 'usage error: unknown command or flag, invalid value, or a prompt without a terminal'],
  [3, 'server unreachable, TLS error, or changed certificate'],
  [4, 'login failed or permission denied'],
  [5, 'resource not found'],
  [6, 'conflict: the resource exists, is locked or was changed, or its name is ambiguous'],
  [7, 'a task failed on the server'],
  [8, 'a safety check refused the change, or --warnings-as-errors found warnings'],
  [9, 'the command failed for some of its targets'],
  [10, 'a check or verification failed, or a wait condition cannot be met'],
  [11, 'the change failed and was rolled back'],
  [12, 'manual action needed: unknown outcome, failed rollback, or stopped upgrade'],
  [78, 'invalid configuration'],
  [124, 'timed out; the task keeps running on the server'],
  [127, 'exec did not find the program in the guest'],
  [130, 'interrupted by Ctrl-C; the output lists tasks that are still running'],
  [143, 'terminated by SIGTERM; the output lists tasks that are still running'],
]

export function exitCodeTable(): ExitCodeMeaning[] {
  const kinds = Object.entries(EXIT_CODES) as [FailureKind, number][]
  return MEANINGS.map(([code, meaning]) => ({
    code,
    meaning,
    kinds: kinds.filter(([, exitCode]) => exitCode === code).map(([kind]) => kind),
  }))
}

/** Adds the subject to the message of a failure. */
export function prefixed(subject: string, cause: Failure): Failure {
  return {...cause, message: `${subject}: ${cause.message}`}
}
