import fs from 'node:fs'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {parseSavedConfig} from '../../../domain/backup/saved-config.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {isSameGuest} from '../../../domain/guest/identity.js'
import {shellLine} from '../../../domain/text/shell-words.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Async} from '../../core/drivers/payload.js'
import {fromRecord, type StoredFinding, type Backup} from '../../core/state/catalog-records.js'
import {isNewer, selectBackup, shortBackupId, UNSIGNED} from '../../backup/catalog/selection.js'
import {isProxmoxStorage} from '../../destinations/proxmox/volumes.js'
import {listBackups} from '../../backup/lookup.js'
import type {BundledGuest} from '../bundle/bundle.js'
import {chooseAmong, type Choice} from '../choice.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {targetsOf, type Target} from '../../core/settings/target.js'

/** A backup that is kept because it predates a suspected data loss, together with the report of that loss. */
export interface HeldBackup {
  readonly finding: StoredFinding
  readonly backup: Backup
}

export interface FoundBackups extends Choice {
  /**
   * The oldest backup that is kept because of an unacknowledged alert about lost data. It may have data that the chosen
   * backup lacks.
   */
  readonly held?: HeldBackup | undefined
}

interface Search {
  /** True to ignore the primary destination, as if it were lost. */
  readonly skipsPrimary?: boolean
  /** The service's guest according to the signed recovery bundle. */
  readonly guest: BundledGuest | undefined
}

/**
 * Chooses among the backups at all reachable destinations. Fails with `not-found` if there is none. Fails with
 * `refused` if only unsigned backups are left, because a forged guest backup could run a hook script as root on the
 * node.
 */
export function findBackups(
  autopilot: Autopilot,
  service: ServiceSettings,
  {skipsPrimary = false, guest}: Search,
): Async<FoundBackups> {
  const {catalog, settings, timing} = autopilot
  const {backup: stored, vmid} = guest ?? {}
  // Unsigned backups are accepted in two cases: the user has agreed to recover without a signing key, or the backup is
  // on a Proxmox storage, which stores no signatures.
  const hasKey = hasSigningKey(autopilot)
  const unsigned = new Set<Backup>()
  const find = async (): Promise<Result<FoundBackups, Failure>> => {
    const found: Backup[] = []
    const failures: string[] = []
    for (const target of targetsOf(settings, service)) {
      if (skipsPrimary && target.destination.isPrimary) continue
      const listed = await listBackups(autopilot, target)
      if (listed.isOk()) found.push(...listed.value.filter((backup) => !isOfOtherGuest(target, backup, vmid)))
      else failures.push(`${target.destination.name}: ${listed.error.message}`)
      if (!hasKey || isProxmoxStorage(target)) continue
      for (const backup of listed.unwrapOr([])) if (backup.isUnauthenticated) unsigned.add(backup)
    }

    // The search of all Proxmox storages covers more than the configured destinations.
    if (stored !== undefined && !found.some(({id}) => id === stored.id)) found.push(stored)
    const choose = async (): Promise<Choice | undefined> => {
      const newest = selectBackup(found, {}, timing.now())
      return newest && chooseAmong(found, newest)
    }
    let choice = await choose()
    while (choice !== undefined && guest !== undefined && (await hasOtherIdentity(autopilot, choice.backup, guest))) {
      found.splice(found.indexOf(choice.backup), 1)
      choice = await choose()
    }

    if (choice === undefined) return err(failure('not-found', ['no backup found', ...failures].join('; ')))
    const chosen = choice.backup
    if (unsigned.has(chosen)) {
      const hint = `To restore it anyway: ${restoreCommand(service.name, chosen.id)}`
      return err(failure('refused', `${shortBackupId(chosen.id)} ${UNSIGNED}`, {hint}))
    }

    // The state database lists problems only for backups made with this config file. For any other backup, read the
    // problems from its metadata.
    const findings = [
      ...catalog.openFindings(service.name),
      ...(chosen.from === undefined ? [] : (chosen.findings ?? []).map(fromRecord)),
    ]
    const held = findings.flatMap((finding) =>
      (finding.holds ?? []).flatMap(({run, time}) => {
        const ofRun = found.filter((backup) => backup.run === run)
        const backup = selectBackup(ofRun, {}, timing.now()) ?? selectBackup(found, {before: time}, timing.now())
        return backup !== undefined && !unsigned.has(backup) && isNewer(chosen, backup) ? {finding, backup} : []
      }),
    )
    return ok({...choice, held: held.sort((a, b) => a.backup.time - b.backup.time)[0]})
  }
  return new ResultAsync(find())
}

export function hasSigningKey({installation}: Autopilot): boolean {
  return fs.existsSync(installation.keyFile ?? '')
}

/**
 * True if an unauthenticated backup on a Proxmox storage has a different VMID than expected. The service name in a
 * backup's notes proves nothing, because anyone who can make backups can fake it.
 */
function isOfOtherGuest(target: Target, backup: Backup, vmid: number | undefined): boolean {
  return (
    vmid !== undefined &&
    isProxmoxStorage(target) &&
    backup.isUnauthenticated === true &&
    parseBackupVolume(backup.id)?.vmid !== vmid
  )
}

/** True if a backup on a Proxmox storage is of another guest with the same VMID, such as one of another cluster. */
async function hasOtherIdentity(autopilot: Autopilot, backup: Backup, guest: BundledGuest): Promise<boolean> {
  const isProven = !backup.isUnauthenticated || backup.id === guest.backup?.id
  if (isProven || guest.savedConfig === '' || parseBackupVolume(backup.id) === undefined) return false
  const saved = await new ResultAsync(autopilot.cluster()).andThen((pve) =>
    pve
      .service(BackupInventoryService)
      .find(backup.id)
      .andThen(({node, volume}) => pve.repository(BackupRepository).config(node, volume)),
  )
  if (saved.isErr() || saved.value === guest.savedConfig) return false
  return !isSameGuest(guest.type, parseSavedConfig(guest.savedConfig).values, parseSavedConfig(saved.value).values)
}

/**
 * Returns the command that restores a backup in place, overwriting the service's data. The default is the newest
 * backup.
 */
export function restoreCommand(service: string, backup?: string): string {
  const choice = backup === undefined ? [] : ['--backup', backup]
  return shellLine(['homelab', 'autopilot', 'restore', service, '--in-place', ...choice])
}
