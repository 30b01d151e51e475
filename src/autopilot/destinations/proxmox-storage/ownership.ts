import {parseSavedConfig} from '../../../domain/backup/saved-config.js'
import {isOutcomeUnknown} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {identityOf, isSameGuest} from '../../../domain/guest/identity.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import type {Async} from '../../catalog/payload.js'
import type {Receipt} from '../../catalog/records.js'
import {guestSelector} from '../../settings/settings.js'
import type {MarkedVolume, StorageContext} from './volumes.js'

type Config = Readonly<Record<string, unknown>>

/**
 * The volume IDs of Proxmox backups, split into backups of this guest (`own`) and of other guests (`foreign`). A backup
 * whose guest is unknown is in neither set.
 */
export interface Ownership {
  readonly own: ReadonlySet<string>
  readonly foreign: ReadonlySet<string>
}

/**
 * Maximum number of guest configurations to read from backups in one scan of a storage. A backup's configuration shows
 * which guest it belongs to. The next scan checks the remaining backups.
 */
const MAX_CONFIG_READS = 32

/**
 * Decides which backup volumes belong to the service's guest. A matching VMID and service name are not enough, because
 * Proxmox VE reuses VMIDs and other servers may write to the same storage. Usually all volumes are already recorded,
 * and no request is needed.
 * @param guest undefined if it was deleted
 * @param volumes the volumes that have the guest's VMID and name the service in their notes, newest first
 */
export async function ownershipOf(
  context: StorageContext,
  guest: Guest | undefined,
  volumes: readonly MarkedVolume[],
  known: readonly Receipt[],
): Promise<Ownership> {
  const knownIds = new Set(known.map(({id}) => id))
  const knownRuns = new Set(known.map(({run}) => run))
  // A backup belongs to this installation if its notes contain the ID of one of our runs. Do not trust the notes if the
  // guest was deleted. Also do not trust them if that run already has a recorded backup. A run makes only one backup
  // per storage, so a second backup with its ID must have copied notes.
  const isFromOwnRun = ({run}: MarkedVolume): boolean =>
    guest !== undefined && !knownRuns.has(run) && context.autopilot.state.runs(1, run).length > 0
  const recorded = volumes.filter((volume) => knownIds.has(volume.volume) || isFromOwnRun(volume))
  const unknown = volumes.filter((volume) => !recorded.includes(volume))
  const own = new Set(recorded.map(({volume}) => volume))
  const reference = unknown.length === 0 ? undefined : await referenceConfig(context, guest, recorded)
  if (reference === undefined) return {own, foreign: new Set()}
  const compared = await compareConfigs(context, reference, unknown)
  const matching = unknown.filter(({run, volume}) => compared.own.has(volume) && !knownRuns.has(run))
  return {own: new Set([...own, ...matching.map(({volume}) => volume)]), foreign: compared.foreign}
}

/**
 * Returns the reference configuration of the service's guest. Backups of unknown origin are compared with it to see
 * whether they are of that guest. The reference comes from the newest known backup if there is one, because the live
 * guest with that VMID might be a different one by now.
 */
async function referenceConfig(
  context: StorageContext,
  guest: Guest | undefined,
  recorded: readonly MarkedVolume[],
): Promise<Config | undefined> {
  const [newest] = recorded
  if (newest !== undefined) return savedConfig(context, newest).unwrapOr(undefined)
  return guest && context.pve.repository(GuestRepository).config(guest).unwrapOr(undefined)
}

async function compareConfigs(
  context: StorageContext,
  reference: Config,
  volumes: readonly MarkedVolume[],
): Promise<Ownership> {
  const {state} = context.autopilot
  const [type] = guestSelector(context.service)
  // Cache the list of backups that belong to other guests, so that they are not checked again. The list is valid only
  // for the current guest, so it is discarded if the service's guest is replaced.
  const key = `foreign volumes ${context.name}`
  const identity = identityOf(type, reference)
  const stored = state.rootId(key) ?? identity
  const [storedIdentity, ...storedVolumes] = stored.split('\n')
  const remembered = storedIdentity === identity ? storedVolumes : []
  const foreign = new Set(volumes.map(({volume}) => volume).filter((id) => remembered.includes(id)))
  const own = new Set<string>()
  for (const volume of volumes.filter(({volume: id}) => !foreign.has(id)).slice(0, MAX_CONFIG_READS)) {
    const saved = await savedConfig(context, volume)
    // Stop if the cluster does not answer, because every further request would also wait for its timeout.
    if (saved.isErr() && isOutcomeUnknown(saved.error)) break
    if (saved.isErr()) continue
    if (isSameGuest(type, reference, saved.value)) own.add(volume.volume)
    else foreign.add(volume.volume)
  }

  const updated = [identity, ...foreign].join('\n')
  if (updated !== stored) state.setRootId(key, updated)
  return {own, foreign}
}

function savedConfig({pve}: StorageContext, {node, volume}: MarkedVolume): Async<Config> {
  return pve
    .repository(BackupRepository)
    .config(node, volume)
    .map((text) => parseSavedConfig(text).values)
}
