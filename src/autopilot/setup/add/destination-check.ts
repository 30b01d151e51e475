import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose, runOn, sentences, type Prose} from '../../../domain/text/advice.js'
import {shellWord} from '../../../domain/text/shell-words.js'
import {formatSize} from '../../../domain/text/size.js'
import {freeSpace, receiptsAt, recordedNeed, spaceWarning} from '../../backup/forecast.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isFolderResponsive} from '../../core/backup-folder.js'
import {patternTest} from '../../core/programs/exclude-patterns.js'
import {isWithin, outermost} from '../../core/programs/paths.js'
import {repositoryAddress} from '../../core/settings/location.js'
import type {
  AutopilotSettings,
  BackupSettings,
  DestinationSettings,
  ServiceSettings,
} from '../../core/settings/settings.js'
import {destinationsOf, isEncrypted, isInCluster, targetsOf, type BackupTarget} from '../../core/settings/target.js'
import {StorageEstimates} from '../../destinations/estimate/storage.js'
import {adoptCommand, openMarkedFolder} from '../../destinations/marker.js'
import {ensureRepository, findRepository, locateRepository} from '../../destinations/restic/open.js'
import {realPath} from '../../platforms/files/backup-folders.js'
import {secretPaths} from '../../platforms/files/in-place/exclusions.js'
import {secretsNote} from '../../platforms/files/left-out.js'
import {AutopilotInventory} from '../../platforms/proxmox/discovery.js'
import {kindOf} from '../../platforms/service-kinds.js'
import {checkFolderWritable, isSameDisk} from './folders.js'
import {checkGuestCopies} from './guest-copies.js'

interface DestinationUse {
  /** The services that are being added. Default: all, for a destination that is being added. */
  readonly services?: readonly ServiceSettings[]
  /** True if the autopilot runs in a container, which reads the backups of guests instead of this machine. */
  readonly isDeployed?: boolean
}

/**
 * Checks that a destination can store the backups or copies of an unsaved config, and returns warnings. Every command
 * that adds a service or a destination calls this before it saves. Writes nothing to the destination. Fails with:
 * - `usage` if a folder is inside the files to back up, or contains them
 * - `not-found` if the storage, the disk or restic is missing
 * - `permission` if the folder is read-only
 * - `no-capacity` if not even the first backups fit
 * - the failures of `openMarkedFolder`, `checkGuestCopies` and restic
 */
export function checkDestination(
  autopilot: Autopilot,
  destination: DestinationSettings,
  {isDeployed = false, services = autopilot.settings.services}: DestinationUse = {},
): ResultAsync<Prose[], Failure> {
  const {settings} = autopilot
  const {backup, isPrimary, name} = destination
  const folder = folderOf(backup)
  const stored = services.filter((service) => service.backup && !(isPrimary && isInCluster(service)))
  const targets = stored
    .flatMap((service) => targetsOf(settings, service))
    .filter((target) => target.destination.name === name)
  return safeTry(async function* () {
    const warnings: Prose[] = []
    if (!isPrimary && backup.storage !== undefined) yield* checkStorage(autopilot, backup.storage)
    if (!isPrimary && !isDeployed) yield* checkGuestCopies(autopilot, destination)
    if (folder !== undefined) {
      const {medium} = yield* openMarkedFolder(folder, destination, autopilot, {create: false})
      const sources = await localSources(autopilot, stored)
      // A new service must not overlap the folders of its copies either.
      const folders = isPrimary ? await responsiveFolders(destinationsOf(settings)) : [folder]
      for (const source of sources) for (const other of folders) yield* checkSeparate(source, other)
      if (!isPrimary) yield* checkConnected(folder)

      yield* checkFolderWritable(folder)
      warnings.push(...(yield* await checkSpace(autopilot, targets, folder, medium !== undefined)))
      warnings.push(...(await sameDiskWarnings(autopilot, destination, folder, sources)))
      if (isPrimary) warnings.push(...(await secretNotes(autopilot, sources)))
    }

    yield* checkRepository(autopilot, destination)
    return ok(warnings)
  })
}

/** Marks the disk of a checked destination, and creates its repository. Fails like `openMarkedFolder` and restic. */
export function prepareDestination(autopilot: Autopilot, destination: DestinationSettings): ResultAsync<void, Failure> {
  const folder = folderOf(destination.backup)
  const repository = repositoryAddress(destination.backup)
  return safeTry(async function* () {
    if (folder !== undefined) yield* openMarkedFolder(folder, destination, autopilot, {create: true})
    if (repository === undefined) return ok()

    yield* ensureRepository(autopilot, yield* locateRepository(autopilot, destination, repository, true))
    return ok()
  })
}

/**
 * Returns a failure for each destination folder that cannot be written. Of the conditions in `checkDestination`, this
 * is the only one that `validate --online` does not already see in a backup preview and a space estimate.
 */
export async function readOnlyFolders(settings: AutopilotSettings): Promise<Failure[]> {
  const folders = await responsiveFolders(destinationsOf(settings).filter(({isPaused}) => !isPaused))
  const failures: Failure[] = []
  for (const folder of folders) {
    const writable = checkFolderWritable(folder)
    if (writable.isOk()) continue

    if (fs.existsSync(folder)) {
      failures.push(writable.error)
    } else if (folder === folderOf(settings.backup)) {
      // The disk of a copy may be unplugged, but every backup needs the primary folder.
      const hint = prose`Mount its disk, or create the folder: ${runOn('this-computer')`sudo install -d -o "$USER" ${folder}`}`
      failures.push({...writable.error, hint})
    }
  }

  return failures
}

function folderOf({repository, root}: BackupSettings): string | undefined {
  return repository !== undefined && path.isAbsolute(repository) ? repository : root
}

async function responsiveFolders(destinations: readonly DestinationSettings[]): Promise<string[]> {
  const folders: string[] = []
  for (const folder of compact(destinations.map(({backup}) => folderOf(backup)))) {
    if (await isFolderResponsive(folder)) folders.push(folder)
  }

  return folders
}

function checkStorage(autopilot: Autopilot, storage: string): ResultAsync<unknown, Failure> {
  const asFolder = `If you meant a folder, use ./${storage}`
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    return pve.service(AutopilotInventory).draft(storage)
  }).mapErr((failed) => ({...failed, hint: sentences(asFolder, failed.hint)}))
}

/** A file or folder on this machine that a service backs up. */
interface Source {
  readonly path: string
  readonly exclude: readonly string[]
}

async function localSources({programs}: Autopilot, services: readonly ServiceSettings[]): Promise<Source[]> {
  const sources: Source[] = []
  for (const service of services.filter(({host}) => host === undefined)) {
    const paths = (await kindOf(service).layout?.paths(service, programs))?.unwrapOr(service.paths) ?? []
    sources.push(...paths.map((own) => ({path: own, exclude: service.exclude})))
  }

  return sources
}

function backsUp(source: Source, folder: string): boolean {
  const real = realPath(folder)
  const root = realPath(source.path)
  const patterns = source.exclude.map((pattern) => (path.isAbsolute(pattern) ? realPath(pattern) : pattern))
  return isWithin(real, root) && !patternTest(patterns, [root])(real)
}

/** Says which secrets the backups will lack, as those of a whole home folder do. */
async function secretNotes(autopilot: Autopilot, sources: readonly Source[]): Promise<Prose[]> {
  const secrets = outermost(await secretPaths(autopilot)).filter((secret) => fs.existsSync(secret))
  return sources.flatMap((source) => {
    const inside = secrets.filter((secret) => backsUp(source, secret))
    return inside.length === 0 ? [] : [secretsNote(source.path, inside)]
  })
}

function checkSeparate(source: Source, folder: string): Result<void, Failure> {
  if (isWithin(realPath(source.path), realPath(folder))) {
    return fail('usage', `cannot store backups in ${folder}: it contains ${source.path}, which is backed up`, {
      hint: 'Keep the backups in a folder of their own',
    })
  }

  if (!backsUp(source, folder)) return ok()
  return fail('usage', `cannot store backups in ${folder}: it is inside ${source.path}, which is backed up`, {
    hint: `Choose a folder outside it, or exclude it, e.g. in "add folder" with --exclude ${shellWord(folder)}`,
  })
}

/** A missing folder that would be created on the system disk usually means that the intended disk is not mounted. */
function checkConnected(folder: string): Result<void, Failure> {
  if (fs.existsSync(folder) || !isSameDisk(folder, '/')) return ok()
  return fail('not-found', `${folder} does not exist`, {hint: 'Mount its disk or create the folder, and try again'})
}

/**
 * Refuses a folder without space for the first backups, and warns if it will fill up as backups accumulate.
 * @param isUsed true if the folder was a destination before
 */
async function checkSpace(
  autopilot: Autopilot,
  targets: readonly BackupTarget[],
  folder: string,
  isUsed: boolean,
): Promise<Result<Prose[], Failure>> {
  const availableBytes = await freeSpace(folder)
  const destination = targets[0]?.destination
  if (availableBytes === undefined || destination === undefined) return ok([])

  const services = targets.map(({service}) => service)
  const estimate = await autopilot.part(StorageEstimates).all(services, {signal: autopilot.signal, isQuick: true})
  let firstBytes = 0
  for (const service of services) {
    const measured = estimate.results.find(({target}) => target === service.name)
    // The disks of a guest say too little about the size of its compressed backup.
    const sizeBytes = measured?.ok && !isInCluster(service) ? measured.value.sizeBytes : 0
    firstBytes += recordedNeed(autopilot, service)?.backupBytes ?? sizeBytes
  }

  // Backups that an earlier setup left in the folder may be what fills it, and restic would reuse their data.
  const known = autopilot.settings.services.some(
    (service) => receiptsAt(autopilot, {name: service.name, service, destination}).length > 0,
  )
  const mayHaveData = isUsed && !known
  if (firstBytes > availableBytes && !mayHaveData) {
    const sizes = `the first backup needs about ${formatSize(firstBytes)}, but only ${formatSize(availableBytes)} are free`
    return fail('no-capacity', `the backups will not fit in ${folder}: ${sizes}`, {hint: 'Choose a larger disk'})
  }

  const forecast = estimate.destinations?.find((other) => other.destination === destination.name)
  if (forecast === undefined) return ok([])

  // The forecast has no free space for a destination that has never been scanned.
  const missingBytes = (forecast.neededBytes ?? 0) - availableBytes
  const lack = spaceWarning({space: {folder, availableBytes, ...(missingBytes > 0 && {missingBytes})}, ...forecast})
  return ok(lack === undefined ? [] : [prose`${lack.message}. ${lack.advice}`])
}

async function sameDiskWarnings(
  {settings}: Autopilot,
  destination: DestinationSettings,
  folder: string,
  sources: readonly Source[],
): Promise<Prose[]> {
  if (destination.isPrimary) {
    const source = settings.copies.length === 0 ? sources.find((own) => isSameDisk(folder, own.path)) : undefined
    if (source === undefined) return []
    return [
      prose`${folder} is on the same disk as ${source.path}, so both would be lost if that disk fails. To copy the backups to another disk: ${homelab`autopilot add copy`}`,
    ]
  }

  const others = await responsiveFolders(destinationsOf(settings).filter(({name}) => name !== destination.name))
  const shared = [...others, '/'].find((other) => isSameDisk(folder, other))
  if (shared === undefined) return []

  const disk = shared === '/' ? 'the system disk' : `the same disk as the backups in ${shared}`
  return [
    prose`${folder} is on ${disk}, so the copies would be lost too if that disk fails. If you meant to use a different disk, mount it there and run: ${adoptCommand(destination)}`,
  ]
}

/** Checks that restic is installed, and that the password opens the repository if there is one already. */
function checkRepository(autopilot: Autopilot, destination: DestinationSettings): ResultAsync<void, Failure> {
  const {backup, isPrimary} = destination
  const address = repositoryAddress(backup)
  return safeTry(async function* () {
    // Users may set up the backups first, and install restic before the first of them runs.
    if (address === undefined || (isPrimary && !isEncrypted(backup))) return ok()

    yield* await autopilot.programs.run({command: 'restic', args: ['version']})
    const opened = yield* findRepository(autopilot, yield* locateRepository(autopilot, destination, address, false))
    if (opened !== undefined) yield* opened.repository.identify()
    return ok()
  })
}
