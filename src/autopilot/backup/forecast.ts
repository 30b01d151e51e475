import fs from 'node:fs'
import path from 'node:path'
import {freeBytes} from '../../config/process/disk-space.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {formatSize} from '../../domain/text/size.js'
import {DAY_MS} from '../../domain/time/duration.js'
import type {Autopilot} from '../core/autopilot.js'
import {isFolderResponsive} from '../core/backup-folder.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {
  copyTargets,
  isActive,
  isInCluster,
  PRIMARY,
  primaryTarget,
  retentionAt,
  scheduleOf,
  targetsOf,
  type BackupTarget,
} from '../core/settings/target.js'
import type {FindingDraft, Receipt} from '../core/state/catalog-records.js'
import {ALL_SERVICES, type FindingScope} from './catalog/findings.js'
import {
  changedOver,
  estimateStorageNeed,
  guestNeedInRestic,
  storageUse,
  type KeepOptions,
  type StorageNeed,
} from './catalog/forecast.js'
import {monthlyReadBack} from './catalog/read-back.js'
import {backupInterval} from './catalog/schedule.js'
import {assess} from './catalog/verdict.js'
import {reportFindings} from './findings.js'

const MONTH_MS = 30 * DAY_MS

/**
 * The space that all backups will need in a folder or repository, once retention keeps its maximum number of backups.
 */
export interface DestinationForecast {
  readonly destination: string
  /**
   * The peak space that the backups will need at the destination. This includes one extra backup, because a new one is
   * stored before the oldest is deleted. Absent if no size is known.
   */
  readonly neededBytes?: number
  /**
   * The space that the backups would need if they were stored in a restic repository instead. Set only for destinations
   * that store archives in a folder.
   */
  readonly deduplicatedBytes?: number
  /** Services that are left out of the space forecast, because their size is unknown until their first backup. */
  readonly unknown?: readonly string[]
  /**
   * The space available for backups: free space plus the space of the existing backups. Set only for a connected disk.
   */
  readonly space?: {readonly folder: string; readonly availableBytes: number; readonly missingBytes?: number}
  /**
   * Bytes downloaded per month to verify a remote repository. `nowBytes` is the current amount, and `fullBytes` the
   * amount once the number of backups stops growing.
   */
  readonly download?: {readonly nowBytes?: number; readonly fullBytes?: number}
}

/** Returns how often a service's backups arrive at a destination, and how many are kept there. */
export function keepOptions({settings, timing}: Autopilot, target: BackupTarget): KeepOptions {
  const {backup, timeZone} = settings
  const {destination, service} = target
  const intervals = compact([scheduleOf(settings, service), destination.schedule]).map(
    (schedule) => backupInterval({backup: {...backup, schedule}, timeZone}, timing.now()) * 1000 || DAY_MS,
  )
  return {intervalMs: Math.max(...intervals), retention: destination.prune ? retentionAt(target) : {}}
}

/** Returns the receipts of a service's existing backups at one destination, oldest first. */
export function receiptsAt({catalog}: Autopilot, target: BackupTarget): Receipt[] {
  const existing = catalog.replicas(target).filter((replica) => assess(replica).condition !== 'missing')
  return existing.map(({receipt}) => receipt).sort((a, b) => a.time - b.time)
}

/**
 * Estimates how much storage a service's backups need, from its recorded backups. Returns undefined if it has none and
 * its current size is not given.
 */
export function recordedNeed(
  autopilot: Autopilot,
  service: ServiceSettings,
  sizeBytes?: number,
): StorageNeed | undefined {
  const [backups = [], ...copies] = targetsOf(autopilot.settings, service).map((target) =>
    receiptsAt(autopilot, target),
  )
  // Only restic records how much new data each backup added, so fill in missing numbers from copies in restic
  // repositories. Skip each repository's first backup, in which all data is new.
  const added = new Map(
    copies
      .flatMap((receipts) => receipts.slice(1))
      .flatMap(({addedBytes, run}) => (addedBytes === undefined ? [] : [[run, addedBytes] as const])),
  )
  const history = backups.map((receipt) => ({...defined({addedBytes: added.get(receipt.run)}), ...receipt}))
  return estimateStorageNeed(history, sizeBytes)
}

/**
 * For each backup folder and repository, forecasts how much space it will need and how much data will be downloaded to
 * verify it. Reads no backups.
 * @param measured new measurements by service, to use instead of the recorded sizes
 */
export async function forecastDestinations(
  autopilot: Autopilot,
  measured: ReadonlyMap<string, StorageNeed> = new Map(),
): Promise<DestinationForecast[]> {
  const {settings} = autopilot
  const services = settings.services.filter(({backup}) => backup)
  const ofFiles = services.filter((service) => !isInCluster(service)).map((service) => primaryTarget(settings, service))
  const groups = [ofFiles, ...settings.copies.map((copy) => copyTargets({copies: [copy]}, services))]
  const forecasts = groups.map((targets) => forecastDestination(autopilot, targets, measured))
  return compact(await Promise.all(forecasts))
}

async function forecastDestination(
  autopilot: Autopilot,
  targets: readonly BackupTarget[],
  measured: ReadonlyMap<string, StorageNeed>,
): Promise<DestinationForecast | undefined> {
  const [first] = targets
  if (first === undefined || !isActive(first)) return undefined

  const {backup, isPrimary, name} = first.destination
  if ((backup.root ?? backup.repository) === undefined) return undefined

  const driver = await autopilot.drivers.destination(first).unwrapOr(undefined)
  const {folder, isPooled: deduplicates} = driver ?? {}
  if (folder === undefined && deduplicates === undefined) return undefined

  const unknown: string[] = []
  const sum = {used: 0, now: 0, archives: 0, chunks: 0, addedPerMonth: 0}
  for (const target of targets) {
    const known = measured.get(target.service.name) ?? recordedNeed(autopilot, target.service)
    if (known === undefined) {
      unknown.push(target.service.name)
      continue
    }

    const need = isInCluster(target.service) ? guestNeedInRestic(known) : known
    const existing = receiptsAt(autopilot, target).length
    const options = keepOptions(autopilot, target)
    const ofBackups = keepOptions(autopilot, primaryTarget(autopilot.settings, target.service))
    // A destination with its own schedule receives the changes of several backups at once.
    const added = changedOver(need, options.intervalMs / ofBackups.intervalMs)
    const {archives, chunks} = storageUse({...need, changedBytes: added}, existing, options)
    const {nowBytes} = deduplicates ? chunks : archives
    sum.now += nowBytes
    sum.used += existing === 0 ? 0 : nowBytes
    sum.archives += Math.round(archives.fullBytes + need.backupBytes)
    sum.chunks += Math.round(chunks.fullBytes + added)
    sum.addedPerMonth += (added * MONTH_MS) / options.intervalMs
  }

  const isKnown = unknown.length < targets.length
  const neededBytes = deduplicates ? sum.chunks : sum.archives
  const forecast = {
    destination: name,
    ...(isKnown && {neededBytes}),
    ...(isKnown && !deduplicates && {deduplicatedBytes: sum.chunks}),
    ...(unknown.length > 0 && {unknown}),
  }
  if (folder === undefined) {
    const monthly = (stored: number) => monthlyReadBack(stored, sum.addedPerMonth, backup.readBack)
    return {...forecast, download: isKnown ? {nowBytes: monthly(sum.now), fullBytes: monthly(neededBytes)} : {}}
  }

  // Measure free space only if the backup disk is mounted. Otherwise, the result would be for the filesystem that
  // contains the mount point.
  const scans = compact(targets.map((target) => autopilot.catalog.scan(target)))
  const isConnected = scans.every(({failure}) => failure === undefined) && (isPrimary || scans.length > 0)
  const free = isConnected ? await freeSpace(folder) : undefined
  if (free === undefined) return forecast

  const availableBytes = free + sum.used
  const missingBytes = neededBytes - availableBytes
  return {...forecast, space: {folder, availableBytes, ...(missingBytes > 0 && {missingBytes})}}
}

/** Returns the free bytes on the disk of a folder that may not exist yet; undefined if the disk does not respond. */
export async function freeSpace(folder: string, isResponsive = isFolderResponsive): Promise<number | undefined> {
  if (!(await isResponsive(folder))) return undefined

  const parent = path.dirname(folder)
  return fs.existsSync(folder) || parent === folder ? freeBytes(folder) : freeSpace(parent, isResponsive)
}

/**
 * Returns a warning if the backups will not fit in their folder, or undefined if they will fit or the space is unknown.
 */
export function spaceWarning(forecast: DestinationForecast): FindingDraft | undefined {
  const {deduplicatedBytes = Infinity, destination, neededBytes = 0, space} = forecast
  if (space?.missingBytes === undefined) return undefined

  const backupsOrCopies = destination === PRIMARY ? 'backups' : 'copies'
  const sizes = `the retention policy needs about ${formatSize(neededBytes)}, but only ${formatSize(space.availableBytes)} are available`
  const freeSpaceHint = `Keep fewer ${backupsOrCopies} or use a larger disk`
  return {
    code: 'low-space',
    subject: '',
    severity: 'warning',
    message: `the ${backupsOrCopies} will not fit in ${space.folder}: ${sizes}`,
    advice:
      deduplicatedBytes <= space.availableBytes
        ? `${freeSpaceHint}, or set "backend: restic", which needs about ${formatSize(deduplicatedBytes)}`
        : prose`${freeSpaceHint}. For details: ${homelab`autopilot estimate`}`,
  }
}

/** Returns a line for each remote repository that says how much data verification downloads from it per month. */
export function downloadLines(forecasts: readonly DestinationForecast[]): Prose[] {
  return compact(forecasts.map(downloadLine))
}

function downloadLine({destination, download, unknown}: DestinationForecast): Prose | undefined {
  if (download === undefined) return undefined

  const {fullBytes, nowBytes} = download
  if (nowBytes === undefined || fullBytes === undefined) {
    return prose`${destination}: verifying backups downloads data. To see how much per month: ${homelab`autopilot estimate`}`
  }

  const notCountedNote = unknown === undefined ? '' : `, not counting ${unknown.join(', ')}`
  return `${destination}: verification downloads about ${formatSize(nowBytes)} per month, rising to ${formatSize(fullBytes)} as backups accumulate${notCountedNote}. To download less, change the read_back setting`
}

/**
 * Warns if a destination will run out of space as backups accumulate up to the retention limit. To avoid repeated
 * alerts, it warns only after a service's first backup. Later runs just update or clear an existing warning.
 */
export async function reviewSpace(autopilot: Autopilot, hasFirstBackup: boolean): Promise<DestinationForecast[]> {
  const recorded = autopilot.catalog.findings(ALL_SERVICES).filter(({code}) => code === 'low-space')
  if (autopilot.signal.aborted || (!hasFirstBackup && recorded.length === 0)) return []

  const forecasts = await forecastDestinations(autopilot)
  for (const forecast of forecasts) {
    const destination = forecast.destination === PRIMARY ? undefined : forecast.destination
    const isDue = hasFirstBackup || recorded.some((finding) => finding.destination === destination)
    const isOffline = forecast.space === undefined && forecast.download === undefined
    if (!isDue || isOffline) continue

    const scope: FindingScope = {service: ALL_SERVICES, codes: ['low-space'], ...defined({destination})}
    const lack = spaceWarning(forecast)
    reportFindings(autopilot, scope, lack === undefined ? [] : [lack])
  }

  return forecasts
}
