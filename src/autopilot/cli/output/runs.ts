import {asTime} from '../../../cli/output/human.js'
import {homelab, joinProse, prose, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {formatSize} from '../../../domain/text/size.js'
import {formatDuration} from '../../../domain/time/duration.js'
import {formatTime} from '../../../domain/time/format.js'
import {withCreatedAt, type WithCreatedAt} from '../../../domain/time/output.js'
import type {RestoredGuest} from '../../../services/backup/restore.js'
import type {BackupPreview} from '../../backup/backup-preview.js'
import type {ServiceResult} from '../../backup/backup.js'
import {shortBackupId} from '../../backup/catalog/selection.js'
import {countsText} from '../../backup/changes/diff.js'
import {quoted} from '../../backup/changes/wording.js'
import type {CopyPreview} from '../../backup/copy-preview.js'
import type {CopyResult} from '../../backup/copy.js'
import {deletedCopiesText, oldCopies} from '../../backup/deleted-copies.js'
import type {LeftoverGuest, RestoreResult} from '../../core/drivers/restorer.js'
import {restoreOutput, type RestoreOutput} from '../../core/runs/output.js'
import {leftOutText} from '../../core/settings/component.js'
import {changedLineText} from '../../core/settings/tag-change.js'
import {
  hasOnlyImages,
  type AvailableUpdate,
  type RollbackPoint,
  savedFilesText,
  updatesText,
} from '../../core/settings/update.js'
import type {RestoredFiles} from '../../platforms/files/restore-files.js'
import type {PowerResult} from '../../platforms/power.js'
import type {RoundResult} from '../../platforms/proxmox/series/rounds.js'
import {rotationText} from '../../platforms/proxmox/series/take.js'
import {testOutcome, type RestoreTestResult, type TestPreview} from '../../restore/restore-tests/test-restore.js'
import {isInstallable, skippedUpdateWarnings} from '../../updates/found.js'
import {upgradedText, type UpgradedNode} from '../../updates/nodes/runs.js'
import type {UpdatePreview} from '../../updates/preview.js'
import {rolledBackText, type Rollback} from '../../updates/rollback.js'
import type {UpdateResult} from '../../updates/update.js'
import type {RunTexts} from '../command.js'
import {findingLines} from './findings.js'

export const BACKUPS: RunTexts<ServiceResult, WithCreatedAt<ServiceResult>> = {
  title: 'back up services',
  output: withCreatedAt,
  done({backup, changes, copies = [], deleted, service, sizeBytes, wasPaused, ...result}) {
    const {deletedCopies = [], findings = [], leftOut = [], warnings = []} = result
    const files = changes === undefined ? '' : `\n  files: ${countsText(changes)}`
    const pruned = deleted.length === 0 ? '' : `, ${counted(deleted.length, 'old backup')} deleted`
    const copied = copies.length === 0 ? '' : `, copied to ${copies.join(', ')}`
    const paused = wasPaused ? '\n  containers were paused while their files were copied' : ''
    const id = `${shortBackupId(backup)}${result.protected ? ', protected' : ''}`
    const headline = `${service}: backed up (${formatSize(sizeBytes)}): ${id}${copied}${pruned}`
    const prunedCopies = deletedCopies.map((copy) => `\n  ${deletedCopiesText(copy.place, copy.deleted)}`).join('')
    const text = withWarnings(`${headline}${files}${prunedCopies}${paused}`, [
      ...leftOut.map((component) => leftOutText(component)),
      ...warnings.filter((warning) => !findings.some(({message}) => message.includes(quoted(String(warning))))),
    ])
    return joinProse([text, ...findings.flatMap((finding) => findingLines(finding))], '\n  ')
  },
  nothing: 'nothing to back up',
}

export const COPIES: RunTexts<CopyResult, WithCreatedAt<CopyResult>> = {
  title: 'copy backups',
  output: withCreatedAt,
  done({backup, deleted, isNew, place, service, sizeBytes, warnings = []}) {
    const pruned = deleted.length === 0 ? '' : `, ${oldCopies(deleted)} deleted`
    const what = isNew ? `copied to ${place}` : `is already in ${place}`
    return withWarnings(`${service}: ${shortBackupId(backup)} ${what} (${formatSize(sizeBytes)})${pruned}`, warnings)
  },
  nothing: prose`nothing to copy: these services have no second destination. To add one: ${homelab`autopilot add copy`}`,
}

export const UPDATES: RunTexts<UpdateResult> = {
  title: 'update services',
  done({backup, savedFiles, service, tags, updates, waiting = [], warnings = [], wayBack: rollbackPointId}) {
    const edited = (tags?.lines ?? []).map((line) => `\n  changed ${changedLineText(line)}`).join('')
    const saved = backup === undefined ? '' : `\n  backed up first: ${shortBackupId(backup)}`
    const archived = savedFiles === undefined ? '' : `\n  ${savedFilesText(savedFiles)}`
    const undo =
      rollbackPointId === undefined ? '' : prose`\n  to undo the update: ${homelab`autopilot rollback ${service}`}`
    const nothing = warnings.length === 0 && waiting.length === 0 ? 'up to date' : 'nothing installed'
    const text = prose`${service}: ${updates.length === 0 ? nothing : prose`installed ${updatesText(updates)}${edited}${saved}${archived}${undo}`}`
    return withWarnings(joinProse([text, ...waitingLines(waiting)], '\n  '), warnings)
  },
  nothing: 'nothing to update',
}

export const ROLLBACKS: RunTexts<Rollback, WithCreatedAt<Rollback>> = {
  title: 'roll back services',
  output: withCreatedAt,
  done: ({notes = [], restored, service, time, wayBack: rollbackPointId}) =>
    joinProse([`${service}: ${rolledBackText(rollbackPointId, asTime(time))}`, restored?.summary, ...notes], '\n'),
  nothing: 'nothing to roll back',
}

export const ROUNDS: RunTexts<RoundResult> = {
  title: 'take snapshots',
  done: ({rotations}) => rotations.map((rotation) => rotationText(rotation)).join('\n'),
  nothing: 'no snapshots to take',
}

const changed = ({service, status}: PowerResult): string => `${service}: ${status}`

export const STARTS: RunTexts<PowerResult> = {title: 'start services', done: changed, nothing: 'nothing to start'}

export const STOPS: RunTexts<PowerResult> = {title: 'stop services', done: changed, nothing: 'nothing to stop'}

/** The fields that the platforms add to a `RestoreResult`. They are only printed. */
type PlatformFields = Omit<RestoredFiles & RestoredGuest, keyof RestoreResult> & {
  readonly safetyCopy: RestoreResult['safetyCopy'] & Partial<RestoredGuest['safetyCopy']>
  readonly guest: string
  readonly inPlace: boolean
  /** The folder of a libvirt guest's disks. */
  readonly folder: string
  /** The configuration file of an ESXi guest. */
  readonly vmx: string
}

/** The result of a restore on any platform. */
export type AnyRestore = Omit<RestoreResult, 'summary'> & Partial<PlatformFields>

export const RESTORES: RunTexts<RestoreResult, RestoreOutput<AnyRestore & RestoreResult>> = {
  title: 'restore services',
  output: restoreOutput,
  done: ({summary}) => summary,
  nothing: 'nothing to restore',
}

export const RESTORE_TESTS: RunTexts<RestoreTestResult> = {
  title: 'test restores',
  done: ({backup, checks, place, service, ...result}) =>
    `${service}: ${shortBackupId(backup)}${place === undefined ? '' : ` in ${place}`} ${testOutcome(result)} (${checks.join(', ')})`,
  nothing: 'nothing to test',
}

export const UPGRADES: RunTexts<UpgradedNode> = {
  title: 'upgrade nodes',
  done: (upgraded) => `${upgraded.node}: ${upgradedText(upgraded)}`,
  nothing: 'nothing to upgrade',
  stopsAtFailure: true,
}

/** Describes a planned backup for `backup run --dry-run`. */
export function backupPreviewText({delete: expired, destination, service}: BackupPreview): string {
  const pruned =
    expired.length === 0 ? '' : `, and delete the expired backups ${expired.map((id) => shortBackupId(id)).join(', ')}`
  return `would back up ${service} to ${destination}${pruned}`
}

/** Describes a planned copy for `backup copy --dry-run`. */
export function copyPreviewText({copy, delete: expired, place, service}: CopyPreview): string {
  const list = (ids: readonly string[]): string => ids.map((id) => shortBackupId(id)).join(', ')
  const copied =
    copy.length === 0
      ? `would copy nothing of ${service}: ${place} has its newest backup`
      : `would copy ${list(copy)} of ${service} to ${place}`
  return expired.length === 0 ? copied : `${copied}\n  would delete ${oldCopies(expired)}: ${list(expired)}`
}

/** Describes a planned test for `backup test --dry-run`. */
export function testPreviewText({backup, place, service}: TestPreview): string {
  const preview = `would test the restore of ${service} from ${shortBackupId(backup)}`
  return place === undefined ? preview : `${preview} in ${place}`
}

/** Describes a planned update for `update --dry-run`. */
export function updatePreviewText(preview: UpdatePreview): string {
  const {backupTo, isStopped, minAgeSeconds, service, strategy, tags, updates} = preview
  if (isStopped) return `would skip ${service} while it is stopped`

  const minAgeClause = minAgeSeconds === 0 ? '' : ` that are at least ${formatDuration(minAgeSeconds)} old`
  const lines = [
    `would install the updates of ${service}${minAgeClause}, and roll back if the service is unhealthy afterwards`,
    ...(tags?.lines ?? []).map((line) => `would change ${changedLineText(line)}`),
  ]
  if (backupTo === false) {
    lines.push('would not back up the service first (backup: false), so a rollback could not restore its data')
  } else if (backupTo !== undefined) {
    lines.push(
      `would back up the service to ${backupTo} first, and restore that backup if rolling back to the old images is not enough`,
    )
  }

  if (strategy === 'helper-script') lines.push('would download a script from the internet and run it as root')

  const isWaiting = ({state}: AvailableUpdate): boolean => state === 'waiting' && minAgeSeconds > 0
  const ready = updates.filter((update) => isInstallable(update) || (update.state === 'waiting' && !isWaiting(update)))
  if (ready.length > 0) lines.push(`the last update check found ${updatesText(ready)}`)

  const downgrades = skippedUpdateWarnings(updates.filter(({state}) => state === 'downgrade'))
  const leftOut = downgrades.map((text) => `would leave out: ${text}`)
  return [...lines, ...leftOut, ...waitingLines(updates.filter(isWaiting))].join('\n  ')
}

/** Lists the updates that are still too new to install, grouped into lines such as `waiting until TIME: UPDATES`. */
function waitingLines(waiting: readonly AvailableUpdate[]): string[] {
  const titleOf = ({reason = '', waitingUntil}: AvailableUpdate): string =>
    waitingUntil === undefined ? `waiting (${reason})` : `waiting until ${asTime(waitingUntil)}`
  const titles = new Set(waiting.map((update) => titleOf(update)))
  return [...titles]
    .sort()
    .map((title) => `${title}: ${updatesText(waiting.filter((update) => titleOf(update) === title))}`)
}

/** Describes a planned rollback, for example `roll back dns to its state from DATE`. */
export function rollbackText(service: string, {id, time}: RollbackPoint): string {
  const date = formatTime(time)
  return hasOnlyImages(id)
    ? `roll back ${service} to its Docker images from ${date}, and keep its data`
    : `roll back ${service} to its state from ${date}`
}

function withWarnings(text: Prose, warnings: readonly Prose[]): Prose {
  return joinProse([text, ...warnings.map((warning) => prose`  warning: ${warning}`)], '\n')
}

export function sweptText({name}: LeftoverGuest): string {
  return `deleted the test guest ${name} left over from an earlier run`
}
