import type {Autopilot} from '../autopilot.js'
import {restoreCommand} from '../catalog/changes/wording.js'
import {canAcknowledge, isDataLoss} from '../catalog/findings.js'
import type {Finding, FindingKind} from '../catalog/records.js'
import {nextStep, splitAdvice, type ProblemAlert} from '../channels/alert.js'
import {outageBehind} from '../runs/outages.js'
import type {ProblemEvent, Severity} from '../settings/notification.js'
import {PRIMARY} from '../settings/target.js'

/** The alert title for each kind of backup problem. A title must make sense on its own, on a lock screen. */
const TITLES: Readonly<Record<FindingKind, (noun: 'backup' | 'copy') => string>> = {
  'access-missing': () => 'the autopilot must be deployed again',
  'backup-too-old': (noun) => `no recent ${noun}`,
  'component-empty': () => 'backup may be incomplete',
  'component-excluded': () => 'backup is incomplete',
  'component-missing': () => 'data no longer backed up',
  'component-problem': () => 'backup is incomplete',
  'data-uncovered': () => 'Docker data is not backed up',
  'export-failed': () => 'cluster configuration is not exported',
  'files-corrupted': () => 'files may be corrupted',
  'files-lost': () => 'files deleted or overwritten',
  'guest-replaced': () => 'guest was replaced',
  'history-deleted': (noun) => `${plural(noun)} were deleted`,
  'low-space': () => 'not enough space',
  'not-immutable': () => 'copies are not protected from deletion',
  'not-restorable': () => 'guests cannot be restored with the current credentials',
  'prune-failed': (noun) => `old ${plural(noun)} not deleted`,
  'replica-damaged': (noun) => `damaged ${noun}`,
  'rows-lost': () => 'database lost most of its rows',
  'shared-disk': () => 'copies are not on a separate disk',
  'size-dropped': () => 'backup is much smaller than before',
  'source-warning': () => 'backup finished with a warning',
}

/**
 * Builds the alert for a backup problem. It suggests the command that fixes the problem, or else the command to
 * acknowledge it.
 */
export function findingAlert(autopilot: Autopilot, finding: Finding): ProblemAlert {
  const {destination, holds = [], id, kind, message} = finding
  const name = nameOf(finding)
  const {explanations, hasCommand, step} = splitAdvice(finding.nextStep, safeCommands(finding))
  const lines = [message, ...explanations]
  // Leave the problem's start time and the next step out of the alert's body. The notification queue appends both.
  if (holds.length > 0)
    lines.push(`The last backup from before this change is protected from deletion (finding ${id}).`)
  else if (hasCommand && canAcknowledge(finding))
    lines.push(`This problem (finding ${id}) stays open until it is fixed or acknowledged.`)
  const purpose = kind === 'replica-damaged' ? 'To close this finding' : 'If this is expected'
  const fallback =
    canAcknowledge(finding) && !hasCommand
      ? nextStep(purpose, 'autopilot', 'ack', id)
      : nextStep('To see more', 'autopilot', 'status')
  const lastRun = autopilot.state.lastStep(name, destination === undefined ? 'backup' : 'copy')
  return {
    ...subjectOf(finding),
    event: eventOf(finding),
    severity: severityOf(finding),
    name,
    title: TITLES[kind](destination === undefined ? 'backup' : 'copy'),
    body: lines.join('\n'),
    nextStep: step ?? fallback,
    outage: kind === 'backup-too-old' ? outageBehind(autopilot, lastRun) : undefined,
  }
}

/** Returns the commands that are safe to suggest in an alert about a backup problem, because they overwrite no data. */
function safeCommands({destination, holds = [], service}: Finding): string[] {
  const copying = destination === undefined ? [] : [`copy ${service} --to ${destination}`, `adopt ${destination}`]
  const backups = [`run ${service}`, `list ${service}`, ...copying].map((words) => `backup ${words}`)
  const restores = holds.flatMap((hold) => [restoreCommand(service, hold), restoreCommand(service, hold, true)])
  const others = [...backups, 'deploy', 'estimate', 'status', 'validate --online']
  return [...restores, ...others.map((words) => `homelab autopilot ${words}`)]
}

function eventOf({kind, severity}: Finding): ProblemEvent {
  if (kind === 'backup-too-old') return 'backup_stale'
  if (kind === 'prune-failed') return 'copies_kept'
  return severity === 'problem' ? 'backup_failed' : 'backup_notice'
}

function severityOf({destination, kind, severity}: Finding): Severity {
  // An overdue copy is only a warning, because the primary destination still has a recent backup.
  if (kind === 'backup-too-old' && destination !== undefined) return 'warning'
  return severity === 'problem' || isDataLoss({kind}) ? 'critical' : 'warning'
}

/** Returns the name to show in an alert: `db` for a service, or `db@usb` for its copies at the destination `usb`. */
export function nameOf({destination, service}: Finding): string {
  return [service, destination].filter(Boolean).join('@') || PRIMARY
}

/**
 * Returns the key of the alert for a backup problem. Other backup alerts are keyed by service name, so the `#` prefix
 * prevents collisions.
 */
export function subjectOf({id}: Finding) {
  return {topic: 'backup', id: `#${id}`} as const
}

export function plural(noun: 'backup' | 'copy'): string {
  return noun === 'copy' ? 'copies' : 'backups'
}
