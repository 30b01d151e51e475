import type {FailureReason} from '../../domain/failure-details.js'
import {failure, type Failure, type FailureKind} from '../../domain/failure.js'
import {guestOnNode, type Guest} from '../../domain/guest.js'
import {explainCause, type TaskCause} from '../../domain/task/cause.js'
import {
  guestOfLine,
  migrationErrorIn,
  relevantLogLines,
  resizeErrorIn,
  restoreErrorIn,
  warningsIn,
  type LogLine,
} from '../../domain/task/log.js'
import type {TaskReport, TaskSummary} from '../../domain/task/task.js'
import {parseUpid} from '../../domain/task/upid.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {withoutLongArguments} from '../../domain/text/failed-command.js'
import {classifyTaskExit} from '../../repositories/failure-from-request.js'
import {classifyError, type ErrorClassification} from '../../repositories/failure-rules.js'
import type {WaitOptions} from '../operation/wait-options.js'

const LOG_LINES_ON_FAILURE = 10
/**
 * Generic reasons that only point to another cause. The vague ones are still reported if nothing more specific is found.
 */
const VAGUE: ReadonlySet<FailureReason> = new Set(['archive-unreadable', 'program-failed', 'qemu-start-failed'])
const GENERIC_REASONS: ReadonlySet<FailureReason> = new Set([...VAGUE, 'see-log', 'task-failed'])
const MIGRATION_TASKS: ReadonlySet<string> = new Set(['hamigrate', 'qmigrate', 'vzmigrate'])
const UNPACKING_TASKS: ReadonlySet<string> = new Set(['qmrestore', 'vzcreate', 'vzrestore'])

/** The current state of the guest of a task. */
export type AffectedGuest = Pick<Guest, 'lock' | 'name' | 'node' | 'status' | 'type' | 'vmid'>

/**
 * The failure for a failed task: its exit status, or the cause in the log if the exit status only says that something failed.
 * @param said replaces the exit status of a task with several guests
 */
export function taskFailure(
  what: string,
  report: TaskReport,
  log: readonly string[],
  said = report.exitStatus,
): Failure {
  const {exitStatus, durationSeconds, upid} = report
  const {id = '', node = '', type: taskType = ''} = parseUpid(upid) ?? {}
  const vmid = /^\d+$/.test(id) ? id : undefined
  const exit = classifyTaskExit(said, vmid)
  const inLog = GENERIC_REASONS.has(exit.details.reason)
    ? relevantLogLines(log, true)
        .map(({text}) => classifyTaskExit(text, vmid))
        .find(({details}) => !GENERIC_REASONS.has(details.reason))
    : undefined
  const {details, kind} = inLog ?? exit
  const cause = inLog && explainCause({reason: details.reason, details, upid, node, taskType})?.cause
  const reason = (MIGRATION_TASKS.has(taskType) ? migrationErrorIn(log) : undefined) ?? withoutLongArguments(said)
  const summary = cause === undefined ? reason : `${asClause(String(cause))} (${reason})`
  // The exit status of a restore often has only a long command line and its exit code.
  const isVague = GENERIC_REASONS.has(exit.details.reason)
  const quoted = UNPACKING_TASKS.has(taskType) && isVague ? restoreErrorIn(log) : undefined
  const {hint} = quoted === undefined ? (inLog ?? exit) : classifyTaskExit(quoted)
  return failure(kind, `${what} failed: ${quoted ?? summary}`, {
    hint: sentences(hint, fullLogHint(upid)),
    upid,
    taskLog: log.slice(-LOG_LINES_ON_FAILURE),
    details: {...details, exitStatus, durationSeconds},
  })
}

/** The sentence of a hint that names the command to read a task's log. */
export function fullLogHint(upid: string): Prose {
  return prose`For the full log: ${homelab`proxmox task log ${upid}`}`
}

/** Adds the warnings in the log to the report. */
export function withWarnings(
  what: string,
  report: TaskReport,
  log: readonly string[],
  {onWarning}: Pick<WaitOptions, 'onWarning'>,
): TaskReport {
  const warnings = report.outcome === 'warnings' ? warningsIn(log) : []
  const resizeError = resizeErrorIn(log)
  if (resizeError !== undefined) {
    warnings.push(
      `the volume has grown, but its file system has not (${resizeError}). To try again, grow the disk by a small amount`,
    )
  }

  for (const text of warnings) onWarning?.(`${what}: ${text}`)
  return warnings.length === 0 ? report : {...report, warnings}
}

/** `The storage is full.` -> `the storage is full` */
function asClause(sentence: string): string {
  return sentence.replace(/\.$/, '').replace(/^[A-Z](?=[a-z ])/, (letter) => letter.toLowerCase())
}

/** Returns the known causes of a failure, starting with the one in the exit status. */
export function findCauses(
  task: TaskSummary,
  lines: readonly LogLine[],
  guests: readonly Guest[],
): (TaskCause & {readonly line?: number})[] {
  const {upid, node, type: taskType} = task
  const found = new Map<string, TaskCause & {readonly line?: number}>()
  const add = ({details, hint}: ErrorClassification, vmid: number | undefined, line?: number): void => {
    const guest = vmid === undefined ? undefined : (guestAt(guests, vmid) ?? {vmid})
    const cause = explainCause({
      reason: details.reason,
      details,
      ...(hint !== undefined && {hint}),
      upid,
      node,
      taskType,
      ...(guest !== undefined && {guest}),
    })
    // Report each cause once per guest.
    const key = `${details.reason} ${vmid ?? ''}`
    if (cause !== undefined && !found.has(key)) found.set(key, {...cause, ...(line !== undefined && {line})})
  }

  const id = /^[1-9]\d{2,8}$/.test(task.id ?? '') ? Number(task.id) : undefined
  const exit = task.state === 'failed' ? classifyTaskExit(task.exitStatus ?? '') : undefined
  if (exit !== undefined && !GENERIC_REASONS.has(exit.details.reason)) add(exit, id ?? exit.details.vmid)

  const vague: (() => void)[] = []
  for (const {line, level, text} of lines) {
    if (level === 'info' || text.startsWith('TASK ERROR: ')) continue

    const meaning = classifyError(text)
    if (meaning === undefined) continue

    const notify = (): void => add(meaning, guestOfLine(text) ?? meaning.details.vmid ?? id, line)
    if (GENERIC_REASONS.has(meaning.details.reason)) vague.push(notify)
    else notify()
  }

  if (found.size === 0) {
    if (exit !== undefined && VAGUE.has(exit.details.reason)) add(exit, id)
    else for (const notify of vague) notify()
  }

  return [...found.values()]
}

export function guestAt(guests: readonly Guest[], vmid: number): AffectedGuest | undefined {
  const guest = guests.find((candidate) => candidate.vmid === vmid)
  if (guest === undefined) return undefined

  const {lock, status} = guest
  return {...guestOnNode(guest), status, ...(lock !== undefined && {lock})}
}

export function kindOfTaskExit(exitStatus: string): FailureKind {
  return classifyTaskExit(exitStatus).kind
}
