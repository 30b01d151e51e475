import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {lacksKeyOf} from '../../../domain/audit/survival.js'
import type {Backup} from '../../../domain/backup/backup.js'
import {isDamageInLog} from '../../../domain/backup/damage.js'
import {maskSavedConfig, parseSavedConfig} from '../../../domain/backup/saved-config.js'
import {fail, type Failure} from '../../../domain/failure.js'
import type {GuestType} from '../../../domain/guest.js'
import {isSameGuest} from '../../../domain/guest/identity.js'
import type {BackupJob} from '../../../domain/job/job.js'
import type {StorageDefinition} from '../../../domain/storage/definition.js'
import {prose, runOn} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {isInFuture} from '../../../domain/time/clock.js'
import type {Pve} from '../../../repositories/pve.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import type {Autopilot} from '../../core/autopilot.js'
import {ClusterReads} from '../../platforms/proxmox/reads.js'
import type {Bundle} from '../bundle/bundle.js'
import {distinct} from './cluster/mapping.js'
import type {Note} from './cluster/types.js'
import {missingStorages} from './storages.js'
import {otherGuestNote, withStoredGuests, type StoredGuest} from './stored-guests.js'

/** Proxmox VE reports this size for a snapshot on a backup server that is unfinished or has a damaged manifest. */
const INCOMPLETE_SIZE = 1

type GuestBackup = Backup & {readonly vmid: number; readonly type: GuestType}

/**
 * Searches the cluster's backup storages, and returns the bundle with every guest that has a backup there. Storages that
 * cannot be searched are named in `unsearched`. Fails if the cluster cannot be reached.
 * @param only search just this storage, and fail if it cannot be listed or has no guests
 */
export function searchStorages(
  autopilot: Autopilot,
  bundle: Bundle,
  only: string | undefined,
): ResultAsync<Bundle, Failure> {
  const {settings, signal, timing} = autopilot
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const definitions = yield* ClusterReads.of(pve).definitions()
    const enabled = definitions.filter((definition) => definition.enabled && definition.content.includes('backup'))
    const unsearched = (yield* missingStorages(pve, bundle)).map(({storage}) =>
      unsearchedNote(storage, 'it has not been added to this cluster'),
    )
    const warnings = [...(bundle.warnings ?? [])]
    const backups: Backup[] = []
    for (const storage of only === undefined ? enabled.map((definition) => definition.storage) : [only]) {
      const places = {storages: [storage], isNamed: only !== undefined}
      const listed = await pve.service(BackupInventoryService).listWithHidden(places, undefined, signal)
      if (listed.isErr() && only === undefined) {
        unsearched.push(unsearchedNote(storage, listed.error.message))
        continue
      }

      const {backups: found, unseen} = yield* listed
      unsearched.push(...unseen.map(({node, reason}) => unsearchedNote(storage, `${reason} (${node})`)))
      backups.push(...found)
    }

    warnings.push(...definitions.flatMap((definition) => keyWarnings(definition, backups)))
    for (const {volume} of backups.filter((backup) => !hasGuest(backup))) {
      warnings.push(otherGuestNote(volume, 'its name contains no valid VMID'))
    }

    const jobs = await ClusterReads.of(pve).scheduledJobs().unwrapOr([])
    const preferred = byStorage(
      backups.filter(hasGuest),
      jobs,
      settings.backup.storage ?? settings.backup.fallbackStorage,
    )
    const sorted = bestFirst(preferred, timing.now())
    const stored: StoredGuest[] = []
    for (const vmid of distinct(sorted.map((backup) => backup.vmid)).sort((a, b) => a - b)) {
      const ofVmid = sorted.filter((backup) => backup.vmid === vmid)
      stored.push(await readGuest(pve, ofVmid, warnings))
    }

    if (only !== undefined && stored.length === 0) {
      const reasons = [...unsearched, ...warnings].map(({message}) => message)
      return fail('not-found', [`--storage: no guest backups found on ${only}`, ...reasons.map(String)].join('; '), {
        hint:
          unsearched[0]?.hint ??
          'Check its path or namespace and its password. A backup server may show a user only their own backups',
      })
    }

    const context = {services: settings.services, skipped: settings.skipped, now: timing.now()}
    return ok(withStoredGuests({...bundle, unsearched, warnings}, stored, context))
  })
}

function hasGuest(backup: Backup): backup is GuestBackup {
  return backup.type !== undefined && /^[1-9]\d{2,8}$/.test(String(backup.vmid))
}

function isDamaged({sizeBytes, verified}: Backup): boolean {
  return verified === false || sizeBytes === INCOMPLETE_SIZE
}

/** Puts the storage of a guest's job first, then the primary one. This order decides among copies of one backup. */
function byStorage(backups: readonly GuestBackup[], jobs: readonly BackupJob[], primary?: string): GuestBackup[] {
  const rank = ({storage, vmid}: GuestBackup): number => {
    const savesGuest = ({all, exclude, vmids = []}: BackupJob) => (all ? !exclude.includes(vmid) : vmids.includes(vmid))
    if (jobs.some((job) => job.storage === storage && savesGuest(job))) return 0
    return storage === primary ? 1 : 2
  }

  return backups.toSorted((a, b) => rank(a) - rank(b))
}

/** Sorts backups newest first. Safety copies and backups dated in the future come later, and damaged ones last. */
function bestFirst(backups: readonly GuestBackup[], now: number): GuestBackup[] {
  const rank = (backup: Backup): number => {
    if (isDamaged(backup)) return 2
    return backup.safetyCopy === true || isInFuture(Date.parse(backup.time), now) ? 1 : 0
  }

  return backups.toSorted((a, b) => rank(a) - rank(b) || Date.parse(b.time) - Date.parse(a.time))
}

/**
 * Describes the guest that last had a VMID.
 * @param backups the backups of that VMID, best first
 * @param warnings receives notes about the backups that are not used
 */
async function readGuest(pve: Pve, backups: readonly GuestBackup[], warnings: Note[]): Promise<StoredGuest> {
  const configOf = ({node, volume}: Backup) =>
    pve.repository(BackupRepository).config(node, volume).map(maskSavedConfig)
  const best = backups[0]!
  const {type, vmid, volume} = best
  const config = await configOf(best)
  const times = backups.map(({time}) => Date.parse(time))
  const alternatives = backups.slice(1).filter((backup) => !isDamaged(backup) && backup.safetyCopy !== true)
  const guest = {vmid, type, backup: best, alternatives, times, savedConfig: config.unwrapOr('')}
  if (isDamaged(best)) return {...guest, problem: 'all its backups are damaged or incomplete'}
  if (config.isErr() && isDamageInLog(config.error) && alternatives.length > 0) {
    warnings.push({
      subject: volume,
      message: `cannot read this backup, so another one is used: ${config.error.message}`,
    })
    return {...(await readGuest(pve, backups.slice(1), warnings)), times}
  }

  if (config.isErr()) return {...guest, problem: `cannot read ${volume}: ${config.error.message}`}

  const skipped = backups.find((backup) => isDamaged(backup) && backup.time > best.time)
  if (skipped !== undefined) {
    warnings.push({subject: skipped.volume, message: 'this backup is damaged or incomplete, so an older one is used'})
  }

  // A reused VMID shows in the oldest backup of each storage. Reading every configuration would take minutes.
  const oldest = new Map(backups.filter((backup) => !isDamaged(backup)).map((backup) => [backup.storage, backup]))
  const {values} = parseSavedConfig(config.value)
  for (const other of oldest.values()) {
    const text = other === best ? undefined : await configOf(other).unwrapOr(undefined)
    if (text !== undefined && (other.type !== type || !isSameGuest(type, values, parseSavedConfig(text).values))) {
      warnings.push(otherGuestNote(other.volume, `it belongs to an earlier guest with VMID ${vmid}`))
    }
  }

  return guest
}

function keyWarnings({options, storage}: StorageDefinition, backups: readonly Backup[]): Note[] {
  const locked = backups.filter((backup) => backup.storage === storage && lacksKeyOf(backup, options))
  if (locked.length === 0) return []
  return [
    {
      subject: `storage ${storage}`,
      message: `the encryption key of ${counted(locked.length, 'backup')} is missing`,
      hint: prose`Keep a copy of the current key, if any. Then run on a node: ${runOn('node')`pvesm set ${storage} --encryption-key KEY_FILE`}`,
    },
  ]
}

function unsearchedNote(storage: string, reason: string): Note {
  return {subject: `storage ${storage}`, message: `cannot search this storage for guests: ${reason}`}
}
