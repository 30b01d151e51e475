import {asTime} from '../../cli/output/human.js'
import {shellWord} from '../../domain/text/shell-words.js'
import type {Autopilot} from '../core/autopilot.js'
import type {Backup} from '../core/state/catalog-records.js'
import {isNewer, shortBackupId} from '../backup/catalog/selection.js'
import {heldBackups} from '../backup/lookup.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {HeldBackup} from '../restore/choice.js'

/** Returns the backups older than `chosen` that are being kept because of suspected data loss, oldest first. */
export function heldBefore(autopilot: Autopilot, service: ServiceSettings, chosen: Backup): HeldBackup[] {
  return heldBackups(autopilot, service)
    .filter(({backup}) => isNewer(chosen, backup))
    .sort((a, b) => a.backup.time - b.backup.time)
}

export function heldWarning({backup, finding}: HeldBackup): string {
  return `${finding.message} (finding ${finding.id}). The backup ${datedId(backup)} is from before this problem. To restore that backup instead, add --backup ${shellWord(backup.id)}`
}

export function datedId({id, time}: Backup): string {
  return `${shortBackupId(id)} (${asTime(new Date(time).toISOString())})`
}

/**
 * Adds the backup's date to a restore plan if the backup is a restic snapshot. The IDs of other backups already show
 * the date.
 */
export function withDate(plan: string, {id, time}: Backup): string {
  return shortBackupId(id) === id ? plan : `${plan}\nthe backup is from ${asTime(new Date(time).toISOString())}`
}
