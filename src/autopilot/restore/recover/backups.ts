import fs from 'node:fs'
import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {parseSavedConfig, withoutNotes} from '../../../domain/backup/saved-config.js'
import {NAMED} from '../../../domain/cluster/stalled.js'
import {compact} from '../../../domain/compact.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {isSameGuest} from '../../../domain/guest/identity.js'
import {homelab, prose, type Advice} from '../../../domain/text/advice.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import {isNewer, isTrusted, selectBackup, shortBackupId, UNSIGNED} from '../../backup/catalog/selection.js'
import {gapWarning, listBackups, searchOtherStorages, withOtherStorages} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isInCluster, targetsOf, type BackupTarget} from '../../core/settings/target.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {isProxmoxStorage} from '../../destinations/proxmox/volumes.js'
import type {BundledGuest} from '../bundle/bundle.js'
import {chooseAmong, optionsOf, type Choice, type Question} from '../choice.js'
import {evidenceFor} from '../evidence.js'
import type {Problem} from '../problems.js'
import type {Note} from './cluster/types.js'
import {startRisk} from './stored-guests.js'

interface Search {
  /** True to ignore the primary destination, as if it were lost. */
  readonly skipsPrimary?: boolean
  /** True to ignore paused destinations. A drill must not rely on copies that are no longer made. */
  readonly skipsPaused?: boolean
  /** The service's guest according to the signed recovery bundle. */
  readonly guest: BundledGuest | undefined
  /** The backups that could not be read, in the order of the attempts. Only their copies and older backups are chosen. */
  readonly unreadable?: readonly Backup[]
  /** Receives a warning for each destination that could not be listed, if a backup is chosen elsewhere. */
  readonly notes?: Note[]
}

/**
 * Chooses among the backups at all reachable destinations. Fails with `not-found` if there is none. Fails with
 * `refused` if only unsigned backups are left, because a forged guest backup could run a hook script as root on the
 * node.
 */
export function findBackups(
  autopilot: Autopilot,
  service: ServiceSettings,
  {skipsPaused = false, skipsPrimary = false, guest, notes, unreadable = []}: Search,
): ResultAsync<Choice | Question, Failure> {
  const {settings, timing} = autopilot
  const {backup: stored, vmid} = guest ?? {}
  // Unsigned backups are accepted in two cases: the user has agreed to recover without a signing key, or the backup is
  // on a Proxmox storage, which stores no signatures.
  const hasKey = hasSigningKey(autopilot)
  const unsigned = new Set<Backup>()
  const find = async (): Promise<Result<Choice | Question, Failure>> => {
    let found: Backup[] = []
    const failures: string[] = []
    // A guest that is in no bundle was found on the storages, and has no other destinations.
    const isDiscovered = guest?.discovery !== undefined && stored !== undefined
    for (const target of isDiscovered ? [] : targetsOf(settings, service)) {
      if (skipsPrimary && target.destination.isPrimary) continue
      if (skipsPaused && target.destination.isPaused) continue

      const listed = await listBackups(autopilot, target, NAMED)
      if (listed.isOk()) found.push(...listed.value.filter((backup) => !isOfOtherGuest(target, backup, vmid)))
      else failures.push(`${target.destination.name}: ${listed.error.message}`)
      if (!hasKey || isProxmoxStorage(target)) continue

      for (const backup of listed.unwrapOr([])) if (backup.isUnauthenticated) unsigned.add(backup)
    }

    // Without proof of their guest, these would rank below older backups on the primary storage.
    if (!isDiscovered && !skipsPrimary) {
      const elsewhere = await searchOtherStorages(autopilot, service)
      found = withOtherStorages(found, {found: elsewhere.found.filter(isTrusted)})
    }

    // The search of all Proxmox storages covers more than the configured destinations.
    const [first] = unreadable
    const onStorages = first === undefined ? compact([stored]) : (guest?.alternatives ?? [])
    found.push(...onStorages.filter((backup) => !found.some(({id}) => id === backup.id)))
    const history = [...found]
    if (first !== undefined) {
      const wasTried = ({id, place}: Backup) => unreadable.some((other) => other.id === id && other.place === place)
      // The identity of a guest is checked below. The files of another machine may be of another service.
      const isSameService = ({from}: Backup) => guest !== undefined || from === first.from
      found = found.filter((backup) => !wasTried(backup) && !isNewer(backup, first) && isSameService(backup))
    }

    const choose = async (): Promise<Choice | Question | undefined> => {
      const newest = selectBackup(found, {}, timing.now())
      if (newest === undefined) return undefined

      const verdict = await chooseAmong(found, newest, evidenceFor(autopilot, service, history, newest))
      for (const {backup} of optionsOf(verdict)) {
        const isUnsignedOffer = unsigned.has(backup) && !unsigned.has(newest)
        if (!isUnsignedOffer && (guest === undefined || !(await isUnfit(autopilot, backup, guest)))) continue

        found = found.filter((other) => other !== backup)
        return choose()
      }

      return verdict
    }

    const choice = await choose()
    if (choice === undefined) {
      const reasons = failures.map((reason) => `cannot search the destination ${reason}`)
      return err(failure('not-found', reasons.join('; ') || 'no backup found'))
    }

    const chosen = optionsOf(choice).at(-1)!.backup
    if (unsigned.has(chosen)) {
      const hint = prose`To restore it anyway: ${inPlaceRestoreCommand(service.name, chosen.id)}`
      return err(failure('refused', `${shortBackupId(chosen.id)} ${UNSIGNED}`, {hint}))
    }

    for (const reason of failures) notes?.push({subject: 'autopilot', message: gapWarning(reason), kind: 'warning'})
    return ok(choice)
  }

  return new ResultAsync(find())
}

/**
 * A recovery cannot wait for an answer, so it takes the selected backup. Only for a serious doubt does it take the
 * newest offer without one. Either way, the service counts as incomplete.
 */
export function unattendedChoice(verdict: Choice | Question): Choice {
  if (!('offers' in verdict)) return verdict

  const {offers, selected, skipped} = verdict
  const serious = selected.doubts.find(isSerious)
  const {message} = serious ?? selected.doubts[0]!
  const doubt = `backup ${shortBackupId(selected.backup.id)} is in doubt: ${message}`
  const offer = serious && offers.findLast(({doubts}) => !doubts.some(isSerious))
  const choice = offer ?? selected
  const problem = offer === undefined ? doubt : `restored from an older backup, because the newer ${doubt}`
  return {...choice, problem, warnings: [...skipped, ...choice.warnings]}
}

/** A loss that is not critical leaves the service ok, so its notice may have been open for months of normal use. */
function isSerious({isCritical, kind}: Problem): boolean {
  return kind !== 'loss' || isCritical === true
}

/** Returns the commands for the backups of a question that were not chosen. */
export function otherBackupNotes(service: ServiceSettings, verdict: Choice | Question, chosen: Backup): Note[] {
  const subject = service.name
  const others = optionsOf(verdict).filter(({backup}) => backup !== chosen)
  return others.map(({backup}) => {
    const id = shortBackupId(backup.id)
    if (isNewer(chosen, backup)) {
      const message = `the chosen backup may lack data that the older backup ${id} has`
      return {subject, message, hint: prose`To restore that backup: ${inPlaceRestoreCommand(subject, backup.id)}`}
    }

    const target = isInCluster(service) ? ['--as', 'NAME'] : ['--to', 'DIR']
    const command = homelab`autopilot restore ${subject} --backup ${id} ${target}`
    return {
      subject,
      message: `anything that only the newer backup ${id} has does not come back`,
      hint: prose`To get it: ${command}`,
    }
  })
}

export function hasSigningKey({installation}: Autopilot): boolean {
  return fs.existsSync(installation.keyFile ?? '')
}

/**
 * True if an unauthenticated backup on a Proxmox storage has a different VMID than expected. The service name in a
 * backup's notes proves nothing, because anyone who can make backups can fake it.
 */
function isOfOtherGuest(target: BackupTarget, backup: Backup, vmid: number | undefined): boolean {
  return (
    vmid !== undefined &&
    isProxmoxStorage(target) &&
    backup.isUnauthenticated === true &&
    parseBackupVolume(backup.id)?.vmid !== vmid
  )
}

/**
 * True if a backup on a Proxmox storage is of another guest with the same VMID, such as one of another cluster. Also true
 * if the plan starts a guest that is in no bundle, and this backup of it is not safe to start.
 */
async function isUnfit(autopilot: Autopilot, backup: Backup, guest: BundledGuest): Promise<boolean> {
  const isProven = !backup.isUnauthenticated || backup.id === guest.backup?.id
  if (isProven || guest.savedConfig === '' || parseBackupVolume(backup.id) === undefined) return false

  const saved = await safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const {node, volume} = yield* pve.service(BackupInventoryService).find(backup.id)
    return pve.repository(BackupRepository).config(node, volume)
  })
  const isStarted = guest.discovery !== undefined && guest.wasRunning
  if (saved.isErr()) return isStarted
  if (withoutNotes(saved.value) === withoutNotes(guest.savedConfig)) return false
  if (isStarted && startRisk({type: guest.type, savedConfig: saved.value}) !== undefined) return true
  return !isSameGuest(guest.type, parseSavedConfig(guest.savedConfig).values, parseSavedConfig(saved.value).values)
}

/**
 * Returns the command that restores a backup in place, overwriting the service's data. The default is the newest
 * backup.
 */
export function inPlaceRestoreCommand(service: string, backup?: string): Advice {
  const choice = backup === undefined ? [] : ['--backup', shortBackupId(backup)]
  return homelab`autopilot restore ${service} --in-place ${choice}`
}
