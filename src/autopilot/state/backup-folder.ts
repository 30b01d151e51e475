import {spawn} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {trimmedLines} from '../../domain/text/lines.js'
import {formatSize} from '../../domain/text/size.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {readRegular} from './regular-file.js'
import type {AutopilotState} from './state.js'

const MOST_BYTES = 4096
const MARK = '.homelab-backups'

/**
 * Checks that backups go to the same disk as before. If that disk is not mounted, its folder is empty and belongs to another
 * disk.
 * @param create create a missing folder, for the first backup; otherwise it counts as empty
 * @param accept start a new folder if the known one is missing
 * @param verb the one that does so
 */
export function checkBackupFolder(
  root: string,
  state: Pick<AutopilotState, 'rootId' | 'setRootId'>,
  {
    accept,
    verb,
    create,
    newId,
  }: {readonly accept: boolean; readonly verb: 'copy' | 'run'; readonly create: boolean; newId(): string},
): Result<void, Failure> {
  const file = path.join(root, MARK)
  const known = state.rootId(root)
  try {
    const found = fs.existsSync(file) ? readRegular(file, MOST_BYTES).trim() : undefined
    if (known !== undefined && found !== known && !accept) {
      return err(
        failure('refused', `${root} is not the folder that earlier backups are in; is its disk connected?`, {
          hint: `Check whether its disk is mounted${create ? `. For a new disk, once it is mounted: homelab autopilot backup ${verb} --accept-changes` : ''}`,
          details: {reason: 'folder-away', root},
        }),
      )
    }

    if (!create) return ok(undefined)
    const id = found ?? newId()
    if (found === undefined) {
      const disk = accept
        ? undefined
        : unmounted(fs.existsSync(root) ? fs.realpathSync(root) : root, read('/etc/fstab'), read('/proc/self/mounts'))
      if (disk !== undefined) {
        return fail('refused', `no disk is mounted on ${disk}, although /etc/fstab has one for it`, {
          hint: `Mount it: mount ${shellWord(disk)}. To use the folder as it is: homelab autopilot backup ${verb} --accept-changes`,
          details: {reason: 'folder-away', root},
        })
      }

      fs.mkdirSync(root, {recursive: true, mode: 0o700})
      fs.writeFileSync(file, `${id}\n`, {mode: 0o600})
    }

    if (id !== known) state.setRootId(root, id)
    return ok(undefined)
  } catch (error) {
    const {code, message} = error as NodeJS.ErrnoException
    return err(
      failure(code === 'ENOSPC' ? 'no-capacity' : 'refused', `cannot write to ${root}: ${message}`, {
        hint: 'Check its permissions and free space, or set backup.root to another folder',
      }),
    )
  }
}

const read = (file: string): string => (fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : '')

/**
 * Returns the mount point from `fstab` on which a folder should be, if that is not mounted.
 * @param fstab the text of /etc/fstab
 * @param mounts the text of /proc/mounts, which has the same format
 */
export function unmounted(folder: string, fstab: string, mounts: string): string | undefined {
  const mounted = new Set(mountsIn(mounts).map(({point}) => point))
  return mountsIn(fstab)
    .map(({point}) => point)
    .find((point) => point.startsWith('/') && !path.relative(point, folder).startsWith('..') && !mounted.has(point))
}

/**
 * Returns the mount points from `fstab` where nothing is mounted, except for disks that are mounted by hand.
 * @param mounts the text of /proc/mounts
 */
export function missingDisks(fstab: string, mounts: string): string[] {
  const mounted = new Set(mountsIn(mounts).map(({point}) => point))
  return mountsIn(fstab).flatMap(({options, point}) =>
    point.startsWith('/') && !mounted.has(point) && !options.split(',').includes('noauto') ? point : [],
  )
}

/** Disks whose source may be any name. Others have a device or an address. */
const DISK_TYPES = /^(?:9p|virtiofs|zfs|fuse\.(?!lxcfs|gvfsd|portal).+)$/

/** Returns where disks and network shares are mounted, without the file systems that the kernel makes up. */
export function mountedDisks(mounts: string): string[] {
  const isDisk = (one: Mount): boolean => /[/:]/.test(one.source) || DISK_TYPES.test(one.type)
  return mountsIn(mounts).flatMap((one) => (isDisk(one) ? one.point : []))
}

interface Mount {
  readonly source: string
  readonly point: string
  readonly type: string
  readonly options: string
}

function mountsIn(table: string): Mount[] {
  const plain = (text: string): string =>
    text.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(parseInt(octal, 8)))
  return trimmedLines(table)
    .filter((line) => !line.startsWith('#'))
    .map((line) => line.split(/\s+/))
    .map(([source = '', point = '', type = '', options = '']) => ({source, point: plain(point), type, options}))
}

const PATIENCE_MS = 5000

/**
 * Looks at a folder from another process. If its server is dead, Linux waits for it for ever, and an access from here would hold up
 * everything that this process does.
 */
export async function doesAnswer(folder: string, patienceMs = PATIENCE_MS): Promise<boolean> {
  const look = spawn('stat', ['-f', '--', folder], {stdio: 'ignore'})
  return new Promise((resolve) => {
    const timer = setTimeout(() => {
      look.kill('SIGKILL')
      look.unref()
      resolve(false)
    }, patienceMs)
    for (const event of ['close', 'error'])
      look.once(event, () => {
        clearTimeout(timer)
        resolve(true)
      })
  })
}

/** Returns the free space of a folder in bytes; undefined if the folder does not exist. */
export function freeBytes(root: string): number | undefined {
  try {
    const {bavail, bsize} = fs.statfsSync(root)
    return bavail * bsize
  } catch {
    return undefined
  }
}

/** The next backups may be this much larger than the last ones. */
const GROWTH = 1.1
/** Share of free space that a repository needs, whose next backup has an unknown size. */
const LEAST_FREE = 0.05

/**
 * Returns why the next backups will not fit into a folder; undefined if they will.
 * @param newest the newest archives, without their suffixes; undefined for a repository
 */
export function lackOfRoom(root: string, newest: readonly string[] | undefined): string | undefined {
  try {
    const {bavail, blocks, bsize} = fs.statfsSync(root)
    const free = bavail * bsize
    if (newest === undefined)
      return free >= blocks * bsize * LEAST_FREE ? undefined : `almost full: only ${formatSize(free)} are free`
    const needed = newest.reduce((sum, file) => sum + sizeOf(file), 0)
    return free >= needed * GROWTH
      ? undefined
      : `almost full: ${formatSize(free)} are free, and the last backups took ${formatSize(needed)}`
  } catch {
    // A missing folder is reported by the next backup.
    return undefined
  }
}

/** Returns the size of all files of an archive. */
function sizeOf(archive: string): number {
  const folder = path.dirname(archive)
  const files = fs.existsSync(folder) ? fs.readdirSync(folder) : []
  return files
    .filter((name) => name.startsWith(`${path.basename(archive)}.`))
    .reduce((sum, name) => sum + (fs.lstatSync(path.join(folder, name), {throwIfNoEntry: false})?.size ?? 0), 0)
}

/** Types of file systems that others may have access to, by the numbers of statfs: NFS, SMB (3 versions), 9P and FUSE. */
const SHARED: ReadonlySet<number> = new Set([0x6969, 0x517b, 0xff534d42, 0xfe534d42, 0x01021997, 0x65735546])

/** True if no other user and no other computer can write to a folder. */
export function isPrivate(folder: string): boolean {
  const {mode, uid} = fs.statSync(folder)
  const isOurs = uid === 0 || uid === os.userInfo().uid
  return isOurs && (mode & 0o022) === 0 && !SHARED.has(fs.statfsSync(folder).type >>> 0)
}
