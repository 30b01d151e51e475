import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {ignoreFailure} from '../../../../domain/minor-failure.js'
import type {Autopilot} from '../../../core/autopilot.js'
import type {Sink} from '../../../core/drivers/payload.js'
import {
  chooseWorkFolder,
  hasInodes,
  isOwnFolder,
  usedWorkFolders,
  WORK_FOLDER_HINT,
  type WorkFolder,
} from '../../../core/work-folder.js'
import {DEPLOYED_MIRRORS, mirrorFolder} from '../../../platforms/files/temporary.js'
import {tryFiles} from '../../../platforms/files/unpack.js'
import {batchLimit, MAX_BATCH_BYTES, speedIn, type Backlog} from './batches.js'
import {unpack, type PackedList} from './changes.js'
import {Mirror} from './mirror.js'

/** Estimates for one line of the index, and for one folder. */
const INDEX_LINE_BYTES = 512
const FOLDER_BYTES = 4096
/** The free space may shrink before the largest file is fetched, for example because restic's cache grows. */
const SAFETY_FACTOR = 1.25

export interface MirrorSite {
  readonly autopilot: Autopilot
  /** The folder for mirrors in the cache. */
  readonly cache: string
  /** The folder of the repository, if it is local. */
  readonly repository: string | undefined
}

export interface PlacedMirror {
  readonly mirror: Mirror
  /** Why the largest file may not fit. That matters only if it has changed. */
  readonly shortage: string | undefined
  /** Moves the open mirror to a folder that allows larger batches, if its own is too small for these files. */
  makeRoomFor(backlog: Backlog): ResultAsync<BatchRoom, Failure>
}

interface BatchRoom {
  /** The size that a batch should not exceed, even if there is more free space. */
  readonly limitBytes: number
  /** True if the folder is still too small for batches of the wanted size. */
  readonly isCramped: boolean
}

/**
 * Chooses the folder of a service's mirror, and deletes the mirror from the other folders. A mirror that moves is
 * rebuilt from its index, without a transfer. Fails with `not-supported` if no folder can hold it.
 */
export async function placeMirror(
  {autopilot, cache, repository}: MirrorSite,
  service: string,
  listing: PackedList,
): Promise<Result<PlacedMirror, Failure>> {
  const name = mirrorName(autopilot, service)
  const mirrorIn = (folder: string): Mirror => new Mirror(path.join(folder, name))
  const isDeployed = await autopilot.installation.isDeployed(autopilot)
  const used = await foldersWithMirror(autopilot, cache, name)
  // The downloads of a killed backup would count as used space.
  for (const folder of used) await mirrorIn(folder).release()

  const [last] = used
  const current = last === undefined ? undefined : {folder: last, inodes: await mirrorIn(last).countEntries()}
  const usual = isDeployed ? DEPLOYED_MIRRORS : cache
  const need = {bytes: neededBytes(listing), inodes: listing.length}
  const chosen = await chooseWorkFolder(autopilot, {...need, mirror: {usual, current}})
  const {folder, shortage} = chosen
  if (shortage !== undefined && !hasInodes(chosen, need.inodes)) {
    for (const other of used) await mirrorIn(other).remove()
    return fail('not-supported', shortage, {hint: WORK_FOLDER_HINT})
  }

  const mirror = mirrorIn(last ?? folder)
  const isHome = (other: string): boolean => fs.realpathSync(other) === fs.realpathSync(path.dirname(mirror.folder))
  for (const other of used) {
    if (!isHome(other)) await mirrorIn(other).remove()
  }

  async function moveTo(target: string): Promise<Result<void, Failure>> {
    if (isDeployed) await hideFromBackupServer(target)
    return isHome(target) ? ok() : mirror.moveTo(path.join(target, name))
  }

  function makeRoomFor(backlog: Backlog): ResultAsync<BatchRoom, Failure> {
    return safeTry(async function* () {
      if (backlog.files === 0) return ok({limitBytes: MAX_BATCH_BYTES, isCramped: false})

      const home = path.dirname(mirror.folder)
      const now = home === current?.folder ? current : {folder: home, inodes: 0}
      const speed = (work: WorkFolder): number => speedIn(work, backlog, need, repository)
      const work = await chooseWorkFolder(autopilot, {...need, mirror: {usual, current: now}, speedIn: speed})
      if (work.shortage !== undefined) return ok({limitBytes: MAX_BATCH_BYTES, isCramped: true})

      yield* await moveTo(work.folder)
      return ok({limitBytes: batchLimit(work, backlog, repository), isCramped: speed(work) < 1})
    })
  }

  return (await moveTo(folder)).map(() => ({mirror, shortage, makeRoomFor}))
}

/**
 * Passes the index of a snapshot to `sink` from the service's mirror, which has that of its newest backup. Returns false
 * if there is no intact copy. `sink` may then have received other data, which the caller must discard.
 * @param tree the snapshot's tree ID
 */
export async function readMirroredIndex(
  autopilot: Autopilot,
  service: string,
  tree: string,
  sink: Sink,
): Promise<boolean> {
  const cache = mirrorFolder(autopilot.installation.cacheFolder)
  if (cache === undefined) return false

  const name = mirrorName(autopilot, service)
  const [folder] = await foldersWithMirror(autopilot, cache, name)
  if (folder === undefined) return false

  return new Mirror(path.join(folder, name)).readIndexOf(tree, sink)
}

/** Two config files can each define a service with the same name, so the name includes a hash of the file's path. */
function mirrorName({settings}: Autopilot, service: string): string {
  const owner = createHash('sha256').update(String(settings.file)).digest('hex').slice(0, 8)
  return `${encodeURIComponent(service)}-${owner}`
}

/** Returns the private folders that hold a mirror of this name. The first has the one in use. */
async function foldersWithMirror(autopilot: Autopilot, cache: string, name: string): Promise<string[]> {
  const known = await usedWorkFolders(autopilot)
  const hasDeployedMirrors = isOwnFolder(DEPLOYED_MIRRORS) && (await autopilot.installation.isDeployed(autopilot))
  if (hasDeployedMirrors) known.push(DEPLOYED_MIRRORS)

  return [...known, cache].filter((folder) => isOwnFolder(path.join(folder, name)))
}

/** Files are fetched in batches, so only the largest one must fit, beside the index and the folders. */
function neededBytes(listing: PackedList): number {
  let largestBytes = 0
  let folders = 0
  let previous = ''
  for (const packed of listing.from()) {
    const file = unpack(packed)
    if (file.path.startsWith(`${previous}/`)) folders++

    largestBytes = Math.max(largestBytes, file.sizeBytes)
    previous = file.path
  }

  return Math.ceil(largestBytes * SAFETY_FACTOR) + listing.length * INDEX_LINE_BYTES + folders * FOLDER_BYTES
}

/** If the container's backups include this disk, Proxmox Backup Server would read each placeholder at its full size. */
async function hideFromBackupServer(folder: string): Promise<void> {
  const file = path.join(folder, '.pxarexclude')
  const written = await tryFiles(`write ${file}`, () => fs.writeFileSync(file, '*\n'))
  ignoreFailure(written, 'the mirror cannot be written either, and reports that')
}
