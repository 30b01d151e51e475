/** Quotes the log of a backup run. Its wording never decides whether there is a fault. */

import {FREEZE_FAILURE} from '../backup/log.js'
import {TMPDIR_ADVICE, TMPDIR_DENIED} from '../backup/tmpdir.js'
import type {BackupTask} from '../job/last-run.js'
import {homelab, prose} from '../text/advice.js'
import {withoutArguments} from '../text/failed-command.js'
import {warning, type Fault} from './finding.js'
import {maskNumbers} from './shared-reason.js'

/** Task results that say nothing about the cause. */
const GUEST_ERRORS = 'job errors'
const NO_RESULT = 'unexpected status'

/**
 * Adds the errors of a failed run to a fault's reason, first one first, and the command for the full log to its advice.
 * These are the guest's own errors, or the task's if the guest has no failure of its own.
 */
export function withRunErrors(fault: Fault, run: BackupTask, vmid: number): Fault {
  const {cause, error, errorLines = [], state} = run.log?.guests.get(vmid) ?? {}
  if (state === 'done') return quoting(fault, run, taskErrors(run))
  if (error === undefined) return quoting(fault, run, [...errorLines, ...taskErrors(run)])
  if (cause === undefined) return quoting(fault, run, [...errorLines, error])

  const advised = TMPDIR_DENIED.test(cause) ? {...fault, advice: `${TMPDIR_ADVICE}.`} : fault
  // When a compressor fails, a VM reports a broken pipe, and a container an exit code. That is still one cause.
  return quoting(advised, run, [cause, ...errorLines, error], [cause])
}

/** The warnings about a backup that the run has finished. */
export function finishedBackupFaults(run: BackupTask, vmid: number): Fault[] {
  const {errorLines = [], isUnfrozen, state} = run.log?.guests.get(vmid) ?? {}
  if (state !== 'done') return []

  const faults: Fault[] = []
  const errors = errorLines.filter((line) => !FREEZE_FAILURE.test(line))
  if (errors.length > 0) {
    faults.push(quoting(warning('backup-had-errors', 'the last backup finished, but logged errors'), run, errors))
  }

  if (isUnfrozen) {
    const reason = 'the guest agent did not freeze the file systems, so the backup is like a disk after a power cut'
    const fault = warning('not-frozen', reason, {advice: 'Install and start the QEMU guest agent in the VM.'})
    const lines = errorLines.filter((line) => FREEZE_FAILURE.test(line))
    faults.push(lines.length === 0 ? fault : quoting(fault, run, lines))
  }

  return faults
}

function taskErrors({exitStatus = NO_RESULT, log}: BackupTask): readonly string[] {
  const lines = log?.errorLines ?? []
  if (exitStatus !== NO_RESULT && exitStatus !== GUEST_ERRORS) return [...lines, exitStatus]
  // vzdump also ends without a result when it gives up waiting for the node's lock, but it logs an error then.
  return lines.length > 0 ? lines : [`${exitStatus} (the task may have been killed, or its node lost power)`]
}

function quoting(fault: Fault, {upid}: BackupTask, lines: readonly string[], causes = lines): Fault {
  const fullLog = prose`Full log: ${homelab`proxmox task log ${upid}`}`
  return {
    ...fault,
    reason: `${fault.reason}: ${joined(lines)}`,
    cause: `${fault.reason}: ${maskNumbers(joined(causes))}`,
    advice: fault.advice === undefined ? fullLog : prose`${fault.advice} ${fullLog}`,
  }
}

function joined(lines: readonly string[]): string {
  return [...new Set(lines.map((line) => withoutArguments(line)))].join('; ')
}
