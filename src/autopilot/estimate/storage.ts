import {err, ok, type Result} from 'neverthrow'
import {
  ASSUMED_CHANGE,
  keptWhenFull,
  needOf,
  placesOf,
  replacedByShare,
  replacedByTimes,
  storageFor,
  type StorageNeed,
  type Version,
} from './estimate.js'
import {METHODS, recommend, type Methods, type Recommendation, type StorageUse} from './recommendation.js'
import {newRunId} from '../settings/run.js'
import {kindOf} from '../services/list.js'
import type {ServiceSettings} from '../settings/settings.js'
import {isInCluster, primaryTarget} from '../settings/target.js'
import {fail, type Failure} from '../../domain/failure.js'
import {doesAnswer, freeBytes} from '../state/backup-folder.js'
import {FileMeasurer, MOST_READ, type CurrentFiles} from './measure-files.js'
import type {Autopilot} from '../autopilot.js'
import type {Backup} from '../catalog/selection.js'
import {listBackups} from '../jobs/backups.js'
import {backupStorage} from '../destinations/proxmox-storage/storage-choice.js'
import {backupInterval} from '../catalog/schedule.js'
import {Inventory} from '../../services/lookup/inventory.js'
import {fanOut, type TargetResult} from '../../services/operation/fan-out.js'
import {GuestSizes} from './guests.js'
import {lackText, roomOn, type BackupPlace, type StorageRoom} from './room.js'

/** Source of the estimated changes: earlier backups, the modification times of files, or an assumption. */
export type ChangeBasis = 'assumed' | 'backups' | 'times'

export interface ServiceEstimate extends Methods {
  readonly service: string
  readonly type: string
  /** Current size of the data. */
  readonly sizeBytes: number
  /** Number of backups now, and once the retention keeps its maximum. */
  readonly backups: {readonly now: number; readonly full: number}
  readonly changes: ChangeBasis
  /** Only for guests. */
  readonly place?: BackupPlace
}

/** The storage that the backups of all services need. */
export interface StorageEstimate {
  readonly results: readonly TargetResult<ServiceEstimate>[]
  readonly total: Methods
  /** The storages for backups of guests. */
  readonly rooms: readonly StorageRoom[]
  readonly recommendation?: Recommendation
}

/** Minimum and maximum number of earlier backups that are compared. */
const COMPARED = [3, 10] as const
/** Maximum number of bytes read to compare more than the minimum number of backups. */
const COMPARED_BYTES = MOST_READ / 2
/** The newest backup is used instead of the present data until a backup is overdue by this number of intervals. */
const OVERDUE_INTERVALS = 1.5

interface Known {
  readonly sizeBytes: number
  readonly need: StorageNeed
  readonly changes: ChangeBasis
}

/** Estimates how much storage backups need with each method. */
export class StorageEstimates {
  constructor(private readonly autopilot: Autopilot) {}

  async estimate(service: ServiceSettings): Promise<Result<ServiceEstimate, Failure>> {
    return isInCluster(service) ? this.#guest(service) : this.#files(service)
  }

  /** Estimates services one after the other, because each estimate uses the disk and the processor fully. */
  async all(
    services: readonly ServiceSettings[],
    {onStart, signal}: {readonly signal: AbortSignal; readonly onStart?: (service: string) => void},
  ): Promise<StorageEstimate> {
    const estimate = (service: ServiceSettings): Promise<Result<ServiceEstimate, Failure>> => {
      onStart?.(service.name)
      return this.estimate(service)
    }
    const results = await fanOut(services, ({name}) => name, estimate, {parallel: 1, signal})
    const estimates = results.flatMap((result) => (result.ok ? result.value : []))
    const {backend, root, server} = this.autopilot.settings.backup
    const total = totalOf(estimates)
    // The space of existing backups counts as available, because the estimate includes them.
    const stored = estimates.filter(({backups}) => backups.now > 0).map((one) => one[backend]?.nowBytes ?? 0)
    const free = root !== undefined && (await doesAnswer(root)) ? freeBytes(root) : undefined
    const disk =
      free === undefined ? undefined : {path: root ?? '', bytes: stored.reduce((sum, bytes) => sum + bytes, free)}
    const rooms = await this.#rooms(estimates)
    const advice = recommend(total, disk, [backend, server && 'pbs'])
    const lacks = rooms.flatMap((room) => (room.missingBytes === undefined ? [] : lackText(room)))
    const texts = [...lacks, ...(advice === undefined ? [] : [advice.text])]
    return {results, total, rooms, ...(texts.length > 0 && {recommendation: {...advice, text: texts.join('\n')}})}
  }

  async #rooms(estimates: readonly ServiceEstimate[]): Promise<readonly StorageRoom[]> {
    if (!estimates.some(({place}) => place !== undefined)) return []
    const resources = (await this.autopilot.cluster()).asyncAndThen((pve) => pve.repository(Inventory).resources())
    return resources.match(
      ({storages}) => roomOn(storages, estimates),
      () => [],
    )
  }

  async #files(service: ServiceSettings): Promise<Result<ServiceEstimate, Failure>> {
    const {layout} = kindOf(service)
    if (layout === undefined) return fail('not-supported', `cannot estimate the backups of type ${service.type}`)
    const listed = await listBackups(this.autopilot, primaryTarget(this.autopilot.settings, service))
    // The estimate also works before a backup folder is configured, as it helps to choose one.
    if (listed.isErr() && listed.error.kind !== 'config-invalid') return err(listed.error)
    const backups = listed.unwrapOr([]).toSorted((a, b) => a.time - b.time)
    const measurer = new FileMeasurer(service, layout, this.autopilot)
    try {
      const known = await this.#compare(measurer, backups)
      return known.map((found) => {
        const {archives, chunks, ...rest} = this.#sum(
          service,
          found,
          backups.map(({time}) => time),
        )
        return {...rest, files: archives, restic: chunks}
      })
    } finally {
      measurer.close()
    }
  }

  async #guest(service: ServiceSettings): Promise<Result<ServiceEstimate, Failure>> {
    const pve = await this.autopilot.cluster()
    if (pve.isErr()) return err(pve.error)
    const read = await pve.value.service(GuestSizes).read(service, this.#intervalMs)
    if (read.isErr()) return err(read.error)
    const {node, times, ...found} = read.value
    const {archives, chunks, ...rest} = this.#sum(service, found, times)
    const {backup} = this.autopilot.settings
    const storage = service.storage ?? (await backupStorage(pve.value, backup, {node})).unwrapOr(undefined)
    return ok({...rest, vzdump: archives, pbs: chunks, ...(storage !== undefined && {place: {storage, node}})})
  }

  get #intervalMs(): number {
    return backupInterval(this.autopilot.settings, this.autopilot.timing.now()) * 1000
  }

  /** Measures the present data and earlier backups, and compares them. */
  async #compare(measurer: FileMeasurer, backups: readonly Backup[]): Promise<Result<Known, Failure>> {
    const {timing} = this.autopilot
    const now = timing.now()
    const intervalMs = this.#intervalMs
    const current = await this.#current(measurer, backups.at(-1))
    if (current.isErr()) return err(current.error)
    const {sizeBytes} = current.value
    const places = placesOf([...backups.map(({time}) => time), now], intervalMs)
    const isOverdue = now - (backups.at(-1)?.time ?? 0) > OVERDUE_INTERVALS * intervalMs
    const versions: Version[] = backups.length < 2 || isOverdue ? [{...current.value, place: places.at(-1) ?? 0}] : []
    const count = Math.min(COMPARED[1], Math.max(COMPARED[0], Math.floor(COMPARED_BYTES / sizeBytes)))
    // The oldest backup is always compared, because it shows whether the same data change each time.
    const chosen =
      sizeBytes > MOST_READ ? [] : backups.filter((_, index) => index === 0 || index > backups.length - count)
    for (const backup of [...chosen].reverse()) {
      const read = await measurer.stored(backup, {archive: backup === chosen[0] || backup === chosen.at(-1)})
      // A damaged backup is skipped, as others may be intact.
      if (read.isErr() && read.error.kind === 'check-failed') continue
      if (read.isErr()) return err(read.error)
      versions.unshift({...read.value, place: places[backups.indexOf(backup)] ?? 0})
    }

    const [first = {...current.value, place: places.at(-1) ?? 0}, ...others] = versions
    const need = needOf([first, ...others])
    const hasChanged = need.replaced(1) > 0 || need.archiveGrowth !== 0
    if (others.length > 0 && (backups.length > 1 || hasChanged)) return ok({sizeBytes, need, changes: 'backups'})
    return ok({sizeBytes, ...this.#guess(current.value, need, backups, places)})
  }

  /**
   * Measures the present data. If a service has to be frozen, or has to write its files, the newest backup is measured instead,
   * because only backups do that.
   */
  async #current(measurer: FileMeasurer, newest: Backup | undefined): Promise<Result<CurrentFiles, Failure>> {
    const {name} = measurer.service
    const {freeze, write} = measurer.layout
    const {timing} = this.autopilot
    if (freeze === undefined && write === undefined)
      return measurer.current(newRunId(timing.now(), () => timing.random()))
    if (newest === undefined)
      return fail('not-found', `${name} has no backup yet`, {hint: `To make one: homelab autopilot backup run ${name}`})
    return (await measurer.stored(newest, {archive: true})).map((measured) => ({...measured, files: []}))
  }

  /** Estimates the changes of data that have no earlier backups, or are too large to compare them. */
  #guess(
    {files, sizeBytes}: CurrentFiles,
    need: StorageNeed,
    backups: readonly Backup[],
    places: readonly number[],
  ): Omit<Known, 'sizeBytes'> {
    const oldest = backups.findIndex((backup) => backup.sizeBytes > 0)
    const distance = (places.at(-1) ?? 0) - (places[oldest] ?? 0)
    const growth = oldest === -1 || distance === 0 ? 0 : (sizeBytes - backups[oldest]!.sizeBytes) / distance / sizeBytes
    const grown = {...need, archiveGrowth: need.archiveBytes * growth, chunkGrowth: need.chunkBytes * growth}
    const replaced = replacedByTimes(files, grown, {intervalMs: this.#intervalMs, now: this.autopilot.timing.now()})
    return replaced === undefined
      ? {need: {...grown, replaced: replacedByShare(ASSUMED_CHANGE, need.chunkBytes)}, changes: 'assumed'}
      : {need: {...grown, replaced}, changes: 'times'}
  }

  #sum({name, type}: ServiceSettings, {changes, need, sizeBytes}: Known, times: readonly number[]) {
    const {backup, timeZone} = this.autopilot.settings
    // Without any backup, the estimate assumes that the first one is made now.
    const made = times.length === 0 ? [this.autopilot.timing.now()] : times
    const now = placesOf(made, this.#intervalMs)
    const full = keptWhenFull(made, {intervalMs: this.#intervalMs, retention: backup.retention, timeZone})
    const [needNow, needFull] = [storageFor(need, now), storageFor(need, full)]
    return {
      ...{service: name, type, sizeBytes, backups: {now: times.length, full: full.length}, changes},
      archives: {nowBytes: needNow.archiveBytes, fullBytes: needFull.archiveBytes},
      chunks: {nowBytes: needNow.chunkBytes, fullBytes: needFull.chunkBytes},
    }
  }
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
