import {parseSavedConfig} from '../../../domain/backup/saved-config.js'
import {isOutcomeUnknown} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {configuredName, identifyingSettings, isSameGuest} from '../../../domain/guest/identity.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import {guestSelector} from '../../core/settings/settings.js'
import {isPlaceholder, type Receipt} from '../../core/state/catalog-records.js'
import {StoredValue} from '../../core/state/stored-value.js'
import type {GuestVolume, StorageContext} from './volumes.js'

/** The identifying settings in each backup volume, by target name. */
const SAVED_CONFIGS = new StoredValue<Record<string, Config>>('saved-configs')

type Config = Readonly<Record<string, unknown>>

/**
 * The volume IDs of Proxmox backups, split into backups of this guest (`own`) and of other guests (`foreign`). A backup
 * whose guest is unknown is in neither set.
 */
interface Ownership {
  readonly own: ReadonlySet<string>
  readonly foreign: ReadonlySet<string>
}

/** One scan reads at most this many saved configurations of a guest, and leaves the rest to the next scan. */
const MAX_CONFIG_READS = 64

/**
 * Decides by their saved configurations which backups belong to this guest. A matching VMID is not
 * enough, because VMIDs get reused and other servers may share the storage.
 * @param guest undefined if the guest was deleted
 * @param volumes the backups with the guest's VMID, newest first
 */
export async function ownershipOf(
  context: StorageContext,
  {guest, hasJob}: {readonly guest: Guest | undefined; readonly hasJob: boolean},
  volumes: readonly GuestVolume[],
  known: readonly Receipt[],
): Promise<Ownership> {
  const {autopilot, pve, service} = context
  const knownIds = new Set(known.map(({id}) => id))
  // A read-only login cannot read saved configurations, so it has to go by the VMID.
  const needsNoProof = ({detailsHidden, run}: GuestVolume): boolean =>
    guest !== undefined && (detailsHidden === true || autopilot.state.runs(1, run).length > 0)
  const recorded = volumes.filter((volume) => knownIds.has(volume.volume) || needsNoProof(volume))
  const own = new Set(recorded.map(({volume}) => volume))
  const foreign = new Set<string>()
  const unknown = volumes.filter(({volume}) => !own.has(volume))
  if (unknown.length === 0 || (guest === undefined && recorded.length === 0)) return {own, foreign}

  const [type] = guestSelector(service)
  const configs = new SavedConfigs(context, volumes)
  let current: Promise<Config | undefined> | undefined
  const currentConfig = async () =>
    guest && (current ??= pve.repository(GuestRepository).config(guest).unwrapOr(undefined))
  // Prefer an earlier backup as the reference, because the VMID might belong to a different guest by now.
  const reference = (await configs.firstOf(recorded)) ?? (await currentConfig())
  if (reference === undefined) return {own, foreign}

  for (const volume of unknown) {
    const saved = await configs.read(volume)
    if (saved === undefined) continue

    // A guest that was rebuilt under its old name continues the service, as it does when the autopilot backs it up.
    const mayBeRebuilt =
      hasJob && volume.time > (recorded[0]?.time ?? '') && configuredName(saved) === configuredName(reference)
    const isOwn =
      isSameGuest(type, reference, saved) || (mayBeRebuilt && isSameGuest(type, (await currentConfig()) ?? {}, saved))
    if (isOwn) own.add(volume.volume)
    else foreign.add(volume.volume)
  }

  configs.save()
  return {own, foreign}
}

/**
 * Like `ownershipOf`, for storages that are no destination. Also works while the primary storage and the guest's node
 * are offline. Without a configuration to compare with, no backup is `own`, and those with another name are `foreign`.
 * @param listed the backups with the guest's VMID on all storages, and the `others` among them to decide on
 */
export async function ownershipOnOtherStorages(
  context: StorageContext,
  guest: Guest | undefined,
  {others, volumes}: Readonly<Record<'others' | 'volumes', readonly GuestVolume[]>>,
  known: readonly Receipt[],
): Promise<Ownership> {
  const {autopilot, name, pve, service} = context
  const own = new Set<string>()
  const foreign = new Set<string>()
  if (others.length === 0) return {own, foreign}

  // A scan of the primary storage drops all other volumes from its cache, so these need their own.
  const configs = new SavedConfigs({...context, name: `${name} on other storages`}, volumes)
  const knownIds = known.filter((receipt) => !isPlaceholder(receipt)).map(({id}) => id)
  const cached = SAVED_CONFIGS.get(autopilot.state, name) ?? {}
  const current = guest && (await pve.repository(GuestRepository).config(guest).unwrapOr(undefined))
  const reference =
    (await configs.firstOf(volumes.filter(({volume}) => knownIds.includes(volume)))) ??
    knownIds.map((id) => cached[id]).find((config) => config !== undefined) ??
    current
  const [type] = guestSelector(service)
  const guestName = guest?.name ?? service.guestName ?? service.name
  for (const volume of others) {
    const saved = await configs.read(volume)
    if (saved === undefined) continue
    if (reference === undefined) {
      if (configuredName(saved)?.toLowerCase() !== guestName.toLowerCase()) foreign.add(volume.volume)

      continue
    }

    const isRebuilt = configuredName(saved) === configuredName(reference) && isSameGuest(type, current ?? {}, saved)
    if (isRebuilt || isSameGuest(type, reference, saved)) own.add(volume.volume)
    else foreign.add(volume.volume)
  }

  configs.save()
  return {own, foreign}
}

/** Reads the identifying settings in backups, and caches them in the state database while the backups exist. */
class SavedConfigs {
  readonly #configs = new Map<string, Config>()
  private remainingReads = MAX_CONFIG_READS

  constructor(
    private readonly context: StorageContext,
    volumes: readonly GuestVolume[],
  ) {
    const stored = SAVED_CONFIGS.get(context.autopilot.state, context.name)
    for (const {volume} of volumes) if (stored?.[volume] !== undefined) this.#configs.set(volume, stored[volume])
  }

  /** Returns undefined if the configuration cannot be read in this scan. */
  async read({node, volume}: GuestVolume): Promise<Config | undefined> {
    if (!this.#configs.has(volume) && this.remainingReads > 0) {
      this.remainingReads--
      const text = await this.context.pve.repository(BackupRepository).config(node, volume)
      if (text.isOk()) this.#configs.set(volume, identifyingSettings(parseSavedConfig(text.value).values))
      // Stop if the cluster does not answer, because every further request would also wait for its timeout.
      else if (isOutcomeUnknown(text.error)) this.remainingReads = 0
    }

    return this.#configs.get(volume)
  }

  async firstOf(volumes: readonly GuestVolume[]): Promise<Config | undefined> {
    for (const volume of volumes) {
      const config = await this.read(volume)
      if (config !== undefined) return config
    }

    return undefined
  }

  save(): void {
    if (this.remainingReads === MAX_CONFIG_READS) return

    SAVED_CONFIGS.set(this.context.autopilot.state, this.context.name, Object.fromEntries(this.#configs))
  }
}
