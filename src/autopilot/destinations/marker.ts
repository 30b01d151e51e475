import {createHash, randomUUID} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {err, ok, Result, safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {homelab, prose, runOn, type Advice, type Prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import {isFolderResponsive, unmounted} from '../core/backup-folder.js'
import {DESTINATION_MARKER} from '../core/drivers/metadata.js'
import {KnownIds} from '../core/known-ids.js'
import type {DestinationSettings} from '../core/settings/settings.js'
import {codeOf, SharedFolder, UnexpectedEntry} from './shared-folder.js'

/**
 * The marker IDs of the disks that a backup folder may be on, oldest first, by path. An empty list means that the IDs
 * were lost, so any disk with a marker is accepted.
 */
const ADOPTED_DISKS = new KnownIds('adopted-disks', z.array(z.string()))

const MAX_MARKER_BYTES = 4096
/** How long to wait for a folder to respond. It is long enough for a sleeping disk or server to wake up. */
const RESPONSE_TIMEOUT_MS = 20_000
/** The error codes that mean the disk or server behind a mounted folder has disappeared. */
const DISCONNECTED = new Set(['EHOSTDOWN', 'EHOSTUNREACH', 'EIO', 'ENODEV', 'ENOTCONN', 'ENXIO', 'ESTALE', 'ETIMEDOUT'])

/** The root folder of a destination on this machine. */
export interface MarkedFolder {
  /** The unique ID stored in the backup folder's marker file. Absent if the folder was never used. */
  readonly medium?: string
  /** Device number of the filesystem that contains the backup folder, or will contain it once it is created. */
  readonly device: number
  /**
   * Fails if the disk has been removed or swapped since the folder was opened. Call it before reporting a backup as
   * stored, missing or damaged.
   */
  check(): Result<void, Failure>
}

type Named = Pick<DestinationSettings, 'isPrimary' | 'name'>

/**
 * Checks that the expected disk is mounted at a backup folder. Fails with `refused` (reason `folder-away`) if the disk
 * is missing or unknown, and with `unreachable` if it does not respond.
 * @param create true to create the folder and its disk ID file on first use; ignored in a read-only run
 */
export function openMarkedFolder(
  root: string,
  destination: Named,
  autopilot: Autopilot,
  {create}: {readonly create: boolean},
): ResultAsync<MarkedFolder, Failure> {
  return safeTry(async function* () {
    yield* await autopilot.part(FolderProbes).probe(root)
    const mayWrite = autopilot.installation.folderUse !== 'read'
    const isFirstUse = firstDiskId(root, autopilot) === undefined
    let id = yield* readMarker(root)
    if (!isFirstUse && !isAdopted(root, id, autopilot)) return err(wrongDiskFailure(root, destination))
    if (id === undefined && ADOPTED_DISKS.get(autopilot, root) !== undefined) {
      return err(wrongDiskFailure(root, destination))
    }

    if (id === undefined) yield* requireMounted(root, destination)
    if (id === undefined && create && mayWrite) id = yield* writeMarker(root)
    if (id !== undefined && mayWrite) recordMarkerId(root, id, autopilot)

    const device = yield* attempt(root, 'read', () => deviceOf(root))
    const check = (): Result<void, Failure> =>
      readMarker(root).andThen((now) =>
        id === undefined || now === id ? ok() : err(wrongDiskFailure(root, destination)),
      )
    return ok({...(id !== undefined && {medium: printableId(id)}), device, check})
  })
}

/**
 * Allows backups to the disk that is currently mounted at the backup folder `root`, even if /etc/fstab expects another
 * disk. Disks that were allowed earlier remain allowed. Fails with `unreachable` if the folder does not respond, with
 * `no-capacity` if it is full, and with `refused` if it is not writable or the run is read-only.
 */
export function adoptFolder(root: string, autopilot: Autopilot): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    if (autopilot.installation.folderUse === 'read') {
      return fail('refused', `cannot set up ${root} as a backup folder: this command is read-only`)
    }

    yield* await autopilot.part(FolderProbes).probe(root)
    yield* attempt(root, 'write to', () => removeInvalidMarker(root))
    const id = (yield* readMarker(root)) ?? (yield* writeMarker(root))
    recordMarkerId(root, id, autopilot)
    return ok()
  })
}

/**
 * Blocks backups to a folder until the user runs `backup adopt`. After a disaster recovery, the backup disk might not
 * be mounted yet, and backups would fill the system disk. Returns false without blocking if the folder has its ID file,
 * which shows that the disk is mounted.
 */
export async function requireAdoption(root: string, destination: Named, autopilot: Autopilot): Promise<boolean> {
  const opened = await openMarkedFolder(root, destination, autopilot, {create: false})
  if (opened.isOk() && opened.value.medium !== undefined) return false
  if (firstDiskId(root, autopilot) === undefined) recordMarkerId(root, randomUUID(), autopilot)
  return true
}

/**
 * Records that a folder was in use before the state database was rebuilt, if the config folder lacks its ID too.
 * Otherwise the empty mount point of an unplugged disk would be set up as a new backup folder, and the real disk would
 * be refused from then on.
 */
export function expectMarker(root: string, autopilot: Autopilot): void {
  if (ADOPTED_DISKS.get(autopilot, root) === undefined) ADOPTED_DISKS.set(autopilot, root, [])
}

/** Returns the command with which the user confirms that a destination now has a different disk or repository. */
export function adoptCommand({isPrimary, name}: Named): Advice {
  return homelab`autopilot backup adopt ${isPrimary ? [] : [name]}`
}

/**
 * Checks whether a backup folder responds, and caches the result for the run. That way, the run waits for an
 * unreachable file server only once, instead of once per service.
 */
class FolderProbes {
  readonly #answers = new Map<string, Promise<boolean>>()

  async probe(root: string): Promise<Result<void, Failure>> {
    const answer = this.#answers.get(root) ?? isFolderResponsive(root, RESPONSE_TIMEOUT_MS)
    this.#answers.set(root, answer)
    return (await answer) ? ok() : err(unreachable(root))
  }
}

/**
 * Records that the disk with this ID may be used for a backup folder. A folder can have several disks, which the user
 * rotates.
 */
function recordMarkerId(root: string, id: string, autopilot: Autopilot): void {
  const adopted = ADOPTED_DISKS.get(autopilot, root) ?? []
  ADOPTED_DISKS.set(autopilot, root, [...new Set([...adopted, id])])
}

function isAdopted(root: string, id: string | undefined, autopilot: Autopilot): boolean {
  return id !== undefined && ADOPTED_DISKS.get(autopilot, root)?.includes(id) === true
}

/** Returns the marker ID of the first disk that was used for a backup folder, or undefined before its first use. */
export function firstDiskId(root: string, autopilot: Autopilot): string | undefined {
  return ADOPTED_DISKS.get(autopilot, root)?.[0]
}

/**
 * Makes the disk ID from a backup folder's marker file safe to print, because anyone with write access to the folder
 * can change it.
 */
function printableId(id: string): string {
  return /^[\w-]{1,64}$/.test(id) ? id : createHash('sha256').update(id).digest('hex')
}

function deviceOf(folder: string): number {
  return fs.statSync(folder, {throwIfNoEntry: false})?.dev ?? deviceOf(path.dirname(folder))
}

function readMarker(root: string): Result<string | undefined, Failure> {
  return attempt(root, 'read', () => SharedFolder.open(root)?.closeAfter(markerIn))
}

function markerIn(folder: SharedFolder): string | undefined {
  return folder.stat(DESTINATION_MARKER) === undefined
    ? undefined
    : folder.readText(DESTINATION_MARKER, MAX_MARKER_BYTES).trim()
}

function writeMarker(root: string): Result<string, Failure> {
  return attempt(root, 'write to', () => {
    fs.mkdirSync(root, {recursive: true, mode: 0o700})
    return SharedFolder.create(root).closeAfter(createMarker)
  })
}

function createMarker(folder: SharedFolder): string {
  try {
    const id = randomUUID()
    folder.createText(DESTINATION_MARKER, `${id}\n`)
    return id
  } catch (error) {
    // Another process may have just created the marker file that identifies this folder. If so, use the ID that it
    // wrote.
    if (codeOf(error) === 'EEXIST') return folder.readText(DESTINATION_MARKER, MAX_MARKER_BYTES).trim()

    throw error
  }
}

function removeInvalidMarker(root: string): void {
  SharedFolder.open(root)?.closeAfter((folder) => {
    try {
      markerIn(folder)
    } catch (error) {
      if (!(error instanceof UnexpectedEntry)) throw error

      folder.remove(DESTINATION_MARKER)
    }
  })
}

function requireMounted(root: string, destination: Named): Result<void, Failure> {
  const table = (file: string): string => (fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : '')
  const found = attempt(root, 'read', () =>
    unmounted(fs.existsSync(root) ? fs.realpathSync(root) : root, table('/etc/fstab'), table('/proc/self/mounts')),
  )
  return found.andThen((mountPoint) => {
    if (mountPoint === undefined) return ok()
    return fail('refused', `no disk is mounted on ${mountPoint}, although /etc/fstab lists one`, {
      hint: prose`Mount the disk: ${runOn('this-computer')`mount ${mountPoint}`}. To use the folder without that disk: ${adoptCommand(destination)}`,
      details: {reason: 'folder-away', root},
    })
  })
}

function wrongDiskFailure(root: string, destination: Named): Failure {
  return failure('refused', `cannot find the earlier backups in ${root}; is its disk connected?`, {
    hint: prose`Check whether the disk is mounted. To use a new disk, mount it and run: ${adoptCommand(destination)}`,
    details: {reason: 'folder-away', root},
  })
}

function unreachable(root: string): Failure {
  return failure('unreachable', `${root} does not answer`, {hint: 'Check the disk or the server that the folder is on'})
}

function attempt<T>(root: string, action: 'read' | 'write to', work: () => T): Result<T, Failure> {
  return Result.fromThrowable(work, (error) => {
    const code = codeOf(error) ?? ''
    if (DISCONNECTED.has(code)) return unreachable(root)

    const kind = code === 'ENOSPC' || code === 'EDQUOT' ? 'no-capacity' : 'refused'
    const takeOver = code === 'EACCES' && action === 'read' ? ownerHint(root) : undefined
    return failure(kind, `cannot ${action} ${root}: ${(error as Error).message}`, {
      hint: takeOver ?? 'Check the permissions and free space of the folder, or set backup.root to another folder',
    })
  })()
}

/**
 * Returns how to take over an unreadable backup folder of another user, which is common on a new computer. If the mode
 * lets the owner read the folder and its marker, this user is not the owner. Otherwise returns undefined.
 */
function ownerHint(root: string): Prose | undefined {
  const marker = path.join(root, DESTINATION_MARKER)
  const ownerMay = (file: string, bits: number): boolean => (fs.statSync(file).mode & bits) === bits
  if (!fs.existsSync(root) || !ownerMay(root, 0o500)) return undefined
  if (fs.existsSync(marker) && !ownerMay(marker, 0o400)) return undefined

  // `chown -R` does not follow a symbolic link.
  const command = runOn('this-computer')`sudo chown -R "$(id -u)" ${fs.realpathSync(root)}`
  return prose`The folder belongs to another user. If it holds only your own files, take it over: ${command}`
}
