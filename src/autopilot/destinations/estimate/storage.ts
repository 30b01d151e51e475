import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {fanOut, type TargetResult} from '../../../services/operation/fan-out.js'
import {guestNeedInRestic, storageUse, type StorageNeed, type StorageUse} from '../../backup/catalog/forecast.js'
import {
  forecastDestinations,
  keepOptions,
  receiptsAt,
  recordedNeed,
  spaceWarning,
  type DestinationForecast,
} from '../../backup/forecast.js'
import {scanTarget} from '../../backup/scan.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isInCluster, primaryTarget} from '../../core/settings/target.js'
import {ClusterReads} from '../../platforms/proxmox/reads.js'
import {storageOf} from '../proxmox/volumes.js'
import {shortageText, storageCapacities, type GuestBackupStorage, type StorageCapacity} from './capacity.js'
import {measureDeduplication, type Deduplication} from './deduplication.js'
import {GuestSizes} from './guests.js'
import {METHODS, recommend, type Methods} from './recommendation.js'

export interface ServiceEstimate extends Methods {
  readonly service: string
  readonly type: string
  /** Current size of the service's data. */
  readonly sizeBytes: number
  /** The number of backups that exist now, and the maximum number that retention will keep. */
  readonly backups: {readonly now: number; readonly full: number}
  readonly changes: StorageNeed['changes']
  /** The space that copies in a restic repository would need. Only set for guests. */
  readonly resticCopies?: StorageUse
  /** The storage and node that receive the backups. Only set for guests. */
  readonly place?: GuestBackupStorage
}

/** The estimated storage space for the backups of all services. */
export interface StorageEstimate {
  readonly results: readonly TargetResult<ServiceEstimate>[]
  readonly total: Methods
  /** Needed and available space on each Proxmox storage that holds guest backups. */
  readonly rooms: readonly StorageCapacity[]
  /** Space forecasts for the backup folders and restic repositories. Absent if there are none. */
  readonly destinations?: readonly DestinationForecast[]
  /** The ratios of the local restic repositories. Absent if none was measured. */
  readonly deduplication?: readonly Deduplication[]
  /** Sentences that say where the backups will not fit, and which storage methods suit them. */
  readonly advice: readonly string[]
}

interface EstimateOptions {
  readonly signal: AbortSignal
  readonly onStart?: (service: string) => void
  /** Uses the recorded sizes where they exist, instead of listing the files and backups again. */
  readonly isQuick?: boolean
}

/** Estimates how much storage the backups need as archives, in restic, with vzdump and on Proxmox Backup Server. */
export class StorageEstimates {
  private readonly needs = new Map<string, StorageNeed>()

  constructor(private readonly autopilot: Autopilot) {}

  async estimate(service: ServiceSettings, isQuick = false): Promise<Result<ServiceEstimate, Failure>> {
    return isInCluster(service) ? this.guest(service) : this.files(service, isQuick)
  }

  /**
   * Estimates the backup storage for all services. They are measured one at a time, because measuring one already
   * saturates the disk.
   */
  async all(
    services: readonly ServiceSettings[],
    {isQuick, onStart, signal}: EstimateOptions,
  ): Promise<StorageEstimate> {
    const estimate = (service: ServiceSettings): Promise<Result<ServiceEstimate, Failure>> => {
      onStart?.(service.name)
      return this.estimate(service, isQuick)
    }

    const results = await fanOut(services, ({name}) => name, estimate, {parallel: 1, signal})
    const estimates = results.filter((result) => result.ok).map(({value}) => value)
    const total = totalOf(estimates)
    const destinations = await forecastDestinations(this.autopilot, this.needs)
    const deduplication = isQuick
      ? []
      : compact(destinations.map((forecast) => measureDeduplication(this.autopilot, forecast)))
    const rooms = await this.rooms(estimates)
    const warnings = compact(destinations.map((forecast) => spaceWarning(forecast)))
    const advice = [
      ...rooms.filter(({missingBytes}) => missingBytes !== undefined).map(shortageText),
      ...warnings.map(({message}) => `Keep fewer backups or use a larger disk, because ${message}.`),
      ...recommend(total),
    ]
    return {
      results,
      total,
      rooms,
      ...(destinations.length > 0 && {destinations}),
      ...(deduplication.length > 0 && {deduplication}),
      advice,
    }
  }

  private async rooms(estimates: readonly ServiceEstimate[]): Promise<readonly StorageCapacity[]> {
    if (!estimates.some(({place}) => place !== undefined)) return []

    const resources = (await this.autopilot.cluster()).asyncAndThen((pve) => pve.repository(Inventory).resources())
    return resources.match(
      ({storages}) => storageCapacities(storages, estimates),
      () => [],
    )
  }

  private files(service: ServiceSettings, isQuick: boolean): ResultAsync<ServiceEstimate, Failure> {
    return fileNeed(this.autopilot, service, isQuick).map((need) => {
      const receipts = receiptsAt(this.autopilot, primaryTarget(this.autopilot.settings, service))
      const {archives, chunks, ...rest} = this.sum(service, need, receipts.length)
      return {...rest, files: archives, restic: chunks}
    })
  }

  private async guest(service: ServiceSettings): Promise<Result<ServiceEstimate, Failure>> {
    const pve = await this.autopilot.cluster()
    if (pve.isErr()) return err(pve.error)

    const read = await pve.value.service(GuestSizes).read(service)
    if (read.isErr()) return err(read.error)

    const {existing, need, node} = read.value
    const {archives, chunks, ...rest} = this.sum(service, need, existing)
    const reads = ClusterReads.of(pve.value, this)
    const target = primaryTarget(this.autopilot.settings, service)
    const storage = await reads
      .guest(service)
      .andThen((guest) => storageOf({...target, reads}, guest))
      .unwrapOr(undefined)
    const resticCopies = storageUse(guestNeedInRestic(need), existing, keepOptions(this.autopilot, target)).chunks
    return ok({
      ...rest,
      vzdump: archives,
      pbs: chunks,
      resticCopies,
      ...(storage !== undefined && {place: {storage, node}}),
    })
  }

  private sum(service: ServiceSettings, need: StorageNeed, existing: number) {
    const {name, type} = service
    const options = keepOptions(this.autopilot, primaryTarget(this.autopilot.settings, service))
    this.needs.set(name, need)
    const {archives, backups, chunks} = storageUse(need, existing, options)
    return {service: name, type, sizeBytes: need.sizeBytes, backups, changes: need.changes, archives, chunks}
  }
}

function fileNeed(autopilot: Autopilot, service: ServiceSettings, isQuick: boolean): ResultAsync<StorageNeed, Failure> {
  return safeTry(async function* () {
    const recorded = isQuick ? recordedNeed(autopilot, service) : undefined
    if (recorded !== undefined) return ok(recorded)

    const scanned = isQuick ? ok() : await scanTarget(autopilot, primaryTarget(autopilot.settings, service))
    // Ignore a missing backup folder, because users might want a size estimate before they set up a backup disk.
    if (scanned.isErr() && scanned.error.kind !== 'config-invalid') return err(scanned.error)

    const sizeBytes = yield* autopilot.drivers.source(service).survey?.() ?? ok(undefined)
    const need = recordedNeed(autopilot, service, sizeBytes)
    const {name} = service
    return need === undefined
      ? fail('not-found', `${name} has no backup yet`, {
          hint: prose`To make one: ${homelab`autopilot backup run ${name}`}`,
        })
      : ok(need)
  })
}

function totalOf(estimates: readonly ServiceEstimate[]): Methods {
  const sums: {-readonly [M in keyof Methods]: StorageUse} = {}
  for (const estimate of estimates) {
    for (const method of METHODS) {
      const {fullBytes = 0, nowBytes = 0} = sums[method] ?? {}
      const use = estimate[method]
      if (use !== undefined) sums[method] = {nowBytes: nowBytes + use.nowBytes, fullBytes: fullBytes + use.fullBytes}
    }
  }

  return sums
}
