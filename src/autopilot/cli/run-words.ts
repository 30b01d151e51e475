import {asTime} from '../../cli/output/human.js'
import {formatSize} from '../../domain/text/size.js'
import {quoted} from '../catalog/changes/wording.js'
import {shortBackupId} from '../catalog/selection.js'
import type {BackupPreview, ServiceResult} from '../jobs/backup.js'
import type {CopyResult} from '../jobs/replicate.js'
import {upgradedText, type UpgradedNode} from '../nodes/runs.js'
import type {Restored, TestGuest} from '../catalog/restorer.js'
import {testOutcome, type RestoreTestResult, type TestPreview} from '../restore-tests/runs.js'
import type {PowerResult} from '../runs/power.js'
import type {Rollback} from '../runs/rollbacks.js'
import type {UpdateResult} from '../runs/updates.js'
import type {WayBack} from '../settings/update.js'
import {updatesText} from '../updates/found.js'
import {leftOutText} from '../settings/component.js'
import {findingLines} from './findings.js'
import type {RunWords} from './command.js'

export const BACKUPS: RunWords<ServiceResult> = {
  title: 'back up services',
  done({backup, copies = [], deleted, findings = [], leftOut = [], service, sizeBytes, warnings = []}) {
    const pruned = deleted.length === 0 ? '' : `, ${deleted.length} old deleted`
    const copied = copies.length === 0 ? '' : `, copied to ${copies.join(', ')}`
    const id = shortBackupId(backup)
    const text = withWarnings(`${service}: backed up (${formatSize(sizeBytes)}): ${id}${copied}${pruned}`, [
      ...leftOut.map((component) => leftOutText(component)),
      ...warnings.filter((warning) => !findings.some(({message}) => message.includes(quoted(warning)))),
    ])
    return [text, ...findings.flatMap((finding) => findingLines(finding))].join('\n  ')
  },
  nothing: 'nothing to back up',
}

export const COPIES: RunWords<CopyResult> = {
  title: 'copy backups',
  done({backup, deleted, isNew, place, service, sizeBytes, warnings = []}) {
    const pruned = deleted.length === 0 ? '' : `, ${deleted.length} old deleted`
    const what = isNew ? `copied to ${place}` : `is in ${place}`
    return withWarnings(`${service}: ${shortBackupId(backup)} ${what} (${formatSize(sizeBytes)})${pruned}`, warnings)
  },
  nothing: 'nothing to copy: the config file has no backup.copies for these services',
}

export const UPDATES: RunWords<UpdateResult> = {
  title: 'update services',
  done({service, updates, warnings = [], wayBack}) {
    const undo = wayBack === undefined ? '' : `\n  to undo it: homelab autopilot rollback ${service}`
    const nothing = warnings.length === 0 ? 'up to date' : 'nothing installed'
    const text = `${service}: ${updates.length === 0 ? nothing : `${updatesText(updates)}${undo}`}`
    return withWarnings(text, warnings)
  },
  nothing: 'nothing to update',
}

export const ROLLBACKS: RunWords<Rollback> = {
  title: 'roll back services',
  done: ({service, time}) => `${service}: rolled back to its state of ${asTime(time)}`,
  nothing: 'nothing to roll back',
}

const changed = ({service, status}: PowerResult): string => `${service}: ${status}`

export const STARTS: RunWords<PowerResult> = {title: 'start services', done: changed, nothing: 'nothing to start'}

export const STOPS: RunWords<PowerResult> = {title: 'stop services', done: changed, nothing: 'nothing to stop'}

export const RESTORES: RunWords<Restored> = {
  title: 'restore services',
  done: ({summary}) => summary,
  nothing: 'nothing to restore',
}

export const RESTORE_TESTS: RunWords<RestoreTestResult> = {
  title: 'test restores',
  done: ({backup, checks, place, service, ...result}) =>
    `${service}: ${shortBackupId(backup)}${place === undefined ? '' : ` in ${place}`} ${testOutcome(result)} (${checks.join(', ')})`,
  nothing: 'nothing to test',
}

export const UPGRADES: RunWords<UpgradedNode> = {
  title: 'upgrade nodes',
  done: (one) => `${one.node}: ${upgradedText(one)}`,
  nothing: 'nothing to upgrade',
  stopsAtFailure: true,
  isLong: true,
}

/** Describes a planned backup for `backup run --dry-run`. */
export function backupPreviewText({delete: expired, destination, service}: BackupPreview): string {
  const pruned = expired.length === 0 ? '' : `, and delete ${expired.map((id) => shortBackupId(id)).join(', ')}`
  return `would back up ${service} to ${destination}${pruned}`
}

/** Describes a planned test for `restore-test --dry-run`. */
export function testPreviewText({backup, place, service}: TestPreview): string {
  return `would test the restore of ${service} from ${shortBackupId(backup)}${place === undefined ? '' : ` in ${place}`}`
}

export function rollbackText(service: string, {time}: WayBack): string {
  return `Return ${service} to its state of ${asTime(new Date(time).toISOString())}`
}

function withWarnings(text: string, warnings: readonly string[]): string {
  return [text, ...warnings.map((warning) => `  warning: ${warning}`)].join('\n')
}

export function sweptText({name}: TestGuest): string {
  return `deleted the test guest ${name} of an earlier run`
}
