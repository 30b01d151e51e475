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
 * To find out which guest an unknown backup belongs to, the autopilot reads the guest configuration inside it. One scan
 * of a storage does this for at most this many backups, and leaves the rest to the next scan.
 */
const MAX_CONFIG_READS = 32

/**
 * Decides which backups on a Proxmox storage belong to this guest. A matching VMID and name are not enough, because
 * VMIDs get reused and other servers may share the storage.
 * @param guest undefined if the guest was deleted
 * @param volumes the backups with a matching VMID and service name, newest first
 */
export async function ownershipOf(
  context: StorageContext,
  guest: Guest | undefined,
  volumes: readonly MarkedVolume[],
  known: readonly Receipt[],
): Promise<Ownership> {
  const knownIds = new Set(known.map(({id}) => id))
  const knownRuns = new Set(known.map(({run}) => run))
  // A backup's notes contain the ID of the run that made it, but notes can be copied. Trust that ID only if the guest
  // still exists and no known backup already has the same ID.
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
 * Returns the configuration of a service's guest, for recognizing other backups of the same guest. Prefers the
 * configuration in the service's newest backup, because the VMID might belong to a different guest by now.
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
  // Remember which backups belong to other guests, to avoid checking them again. Start over if the service now refers
  // to a different guest.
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
