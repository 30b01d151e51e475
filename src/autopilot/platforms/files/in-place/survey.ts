import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {dictionary} from '../../../../domain/dictionary.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {DISPLACED_FOLDER} from '../../../core/drivers/metadata.js'
import {literalPattern} from '../../../core/programs/exclude-patterns.js'
import {pacedCollection} from '../../../core/programs/garbage.js'
import {HOST_PROCESS, parseMounts} from '../../../core/programs/mountinfo.js'
import {isWithin} from '../../../core/programs/paths.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {excludedBy} from './exclusions.js'
import {queryScript, quote, runScript, type Host} from './host.js'
import listLiveFiles from './scripts/list-live-files.sh'
import {
  databaseOf,
  copyString,
  innermost,
  normalTime,
  parentOf,
  upwardsFrom,
  type Attributes,
  type Root,
  type RestoreScope,
  type Tree,
  type DesiredFile,
} from './tree.js'

const LIST = shellScript([listLiveFiles], {DISPLACED_FOLDER})
const RECORD = /^(\S) ([0-7]+) (\d+) (\d+) ([\d.-]+) ([\d.-]+) (\d+) (\d+) (\d+) (\d+) (\/.*)$/s

/** Maps the type letters of list-live-files.sh to file types. */
const TYPES = dictionary<string>({f: 'file', d: 'directory', l: 'symlink', p: 'fifo', s: 'socket', P: 'protected'})

const DESCRIBE_HOST = String.raw`find / -maxdepth 0 -printf '' 2>/dev/null || { echo 'GNU find is missing' >&2; exit 1; }
printf '%s\0' "$(id -u)" "$(cat ${HOST_PROCESS}/mounts 2>/dev/null)"`

export interface RestoreSite extends Host, RestoreScope {
  readonly service: string
  /** Returns the ID of the backup, unless a plain restore could not find the service, as on a new host. */
  readonly plainBackupId?: () => Promise<string | undefined>
  /**
   * Returns the names on the host of each hard-linked file in the backup, also those outside `roots`. Absent if the
   * restored files have no hard links.
   */
  readonly hardLinks?: (() => ResultAsync<ByteString[][], Failure>) | undefined
  /** See `ServiceFiles.needsOwners`. */
  readonly needsOwners?: boolean | undefined
}

/** The current metadata of a file on the host that is being restored. */
export interface LiveFile extends Attributes {
  readonly path: ByteString
  readonly type: string
  /** When the file's contents or metadata last changed, in seconds since 1970. */
  readonly ctime: number
  readonly size: number
  readonly device: string
  readonly inode: string
  readonly links: number
  readonly target: ByteString
}

export interface Survey {
  /** True if the user on the host has permission to change file ownership. */
  readonly isSuperuser: boolean
  /**
   * The files and folders that are on the host but not in the backup. The restore moves them aside. A whole folder is
   * one entry, unless it contains excluded files, which must stay in place.
   */
  readonly extras: readonly ByteString[]
  /** Mount points and Btrfs subvolumes. A rename cannot move a file into or out of them. */
  readonly boundaries: ReadonlySet<ByteString>
  /** Paths that cannot be moved, because they are or contain a mount point, a subvolume or a protected path. */
  readonly pinned: ReadonlySet<ByteString>
}

/**
 * Lists the files that currently exist on the host under the paths to restore. Each directory comes before its
 * contents, and symbolic links are not followed. Returns the failures of `runCommand`.
 */
export function listHost(
  site: Host & Pick<RestoreSite, 'protectedPaths' | 'service'> & {readonly roots: readonly Pick<Root, 'path'>[]},
  onFile: (file: LiveFile) => void,
  parents: readonly ByteString[] = [],
): ResultAsync<void, Failure> {
  const protectedPaths = site.protectedPaths.map((path) => `-o -path ${quote(literalPattern(path))}`).join(' ')
  const commands = [
    LIST,
    `set -- ${protectedPaths}`,
    ...parents.map((path) => `list ${quote(path)} 0 "$@"`),
    ...site.roots.map(({path}) => `list ${quote(path)} '' "$@"`),
  ]
  const collect = pacedCollection()
  let pending: string | undefined
  return runScript(site, `list the files of ${site.service}`, commands, (record) => {
    if (pending !== undefined) {
      onFile(parseFile(pending, record))
      collect()
    }

    pending = pending === undefined ? record : undefined
  })
}

function parseFile(record: string, target: ByteString): LiveFile {
  const [, letter = '', mode = '', uid, gid, mtime = '', ctime, size, device = '', inode, links, path] =
    RECORD.exec(record) ?? []
  if (path === undefined) throw new Error('the output of the find command is malformed')
  return {
    path,
    type: TYPES[letter] ?? 'other',
    mode: Number.parseInt(mode, 8),
    uid: Number(uid),
    gid: Number(gid),
    mtime: normalTime(mtime),
    ctime: Number(ctime),
    size: Number(size),
    device,
    inode: `${device}:${inode}`,
    links: Number(links),
    target,
  }
}

/**
 * Compares the files on the host with those to restore, and sets the `state` of each path in `tree`. Changes nothing on
 * the host. Returns the failures of `runCommand`.
 * @param matches tells whether a file on the host equals the one to restore. It is not called for directories, or if
 * the file types differ.
 * @param onFile called for everything within the restored paths
 */
export function survey(
  site: RestoreSite,
  tree: Tree,
  matches: (wanted: DesiredFile, file: LiveFile) => boolean,
  onFile: (file: LiveFile) => void = () => {},
): ResultAsync<Survey, Failure> {
  return safeTry(async function* () {
    const [user, mounts = ''] = yield* queryScript(site, `list the files of ${site.service}`, [DESCRIBE_HOST])
    // A comparison of device numbers can miss bind mounts.
    const boundaries = new Set(parseMounts(mounts).map(({point}) => point))
    const roots = new Set(site.roots.map(({path}) => path))
    const dataDirectories = new Set(site.dataDirectories)
    const isExcluded = excludedBy(site.exclude, site.roots)
    const devices = new Map<ByteString, string>()
    const unwanted: ByteString[] = []
    const pinned = new Set<ByteString>()
    const staying = new Set<ByteString>()
    let replacedDirectory: ByteString | undefined

    function stays({path, type}: LiveFile): boolean {
      const isJournal = tree.get(databaseOf(path) ?? '')?.type === 'file'
      if (isJournal || innermost(path, dataDirectories) !== undefined) return false
      return type === 'socket' || isExcluded(path)
    }

    function visit(file: LiveFile): void {
      const {device, path, type} = file
      if (type === 'directory') {
        if ((devices.get(parentOf(path)) ?? device) !== device) boundaries.add(copyString(path))

        devices.set(copyString(path), copyString(device))
      }

      if (innermost(path, roots) === undefined) return

      onFile(file)
      if (type === 'protected' || boundaries.has(path)) addWithParents(path, pinned)
      if (type === 'protected' || (replacedDirectory !== undefined && isWithin(path, replacedDirectory))) return

      const wanted = tree.get(path)
      if (wanted === undefined) {
        if (stays(file)) addWithParents(path, staying)
        else unwanted.push(copyString(path))
        return
      }

      const isSame = wanted.type === type && !wanted.isForced && (type === 'directory' || matches(wanted, file))
      wanted.state = isSame ? 'same' : 'different'
      if (!isSame && type === 'directory') replacedDirectory = path
    }

    for (const wanted of tree.values()) wanted.state = 'missing'

    yield* listHost(site, visit, parentsToInspect(site.roots))
    const extras = topmost(unwanted.filter((path) => !pinned.has(path) && !staying.has(path)))
    return ok({isSuperuser: user === '0', extras, boundaries, pinned})
  })
}

/**
 * Checks that the paths that a restore replaces can be moved aside. Fails with `refused` if one cannot, such as a mount
 * point.
 */
export function checkMovable(paths: readonly ByteString[], {pinned}: Survey): Result<void, Failure> {
  const stuck = paths.find((path) => pinned.has(path))
  if (stuck === undefined) return ok()
  return fail(
    'refused',
    `cannot replace ${toText(stuck)}: that would also move a mount point, backups, or files kept from an earlier restore`,
    {
      hint: 'Unmount the disk or move those files elsewhere, and run the same command again',
    },
  )
}

/**
 * Chooses the directory in which a restore keeps a file that it has replaced. The directory must be on the file's
 * filesystem, so that the move is a simple rename. The parent of the service's folder is preferred.
 */
export function displacementBase(path: ByteString, roots: readonly Root[], {boundaries}: Survey): ByteString {
  const {hasUsableParent, top} = roots.find((root) => isWithin(path, root.path))!
  const boundary = innermost(parentOf(path), boundaries)
  if (boundary !== undefined && isWithin(boundary, top)) return boundary
  return hasUsableParent || path === top ? parentOf(top) : top
}

/**
 * Returns the parent directories to inspect before a restore. A directory whose device number differs from its parent's
 * is a filesystem boundary, such as a Btrfs subvolume. Files cannot be renamed across such a boundary.
 */
function parentsToInspect(roots: readonly Root[]): ByteString[] {
  const parents = roots.flatMap(({path, top}) =>
    [...upwardsFrom(path)].filter((folder) => folder !== path && isWithin(folder, parentOf(top))).reverse(),
  )
  return [...new Set(parents)]
}

function addWithParents(path: ByteString, paths: Set<ByteString>): void {
  for (const folder of upwardsFrom(path)) {
    if (paths.has(folder)) return

    paths.add(copyString(folder))
  }
}

/**
 * Drops the paths that lie inside another listed path.
 * @param paths must be in depth-first order, such as `/a`, `/a/b`, `/c`
 */
function topmost(paths: readonly ByteString[]): ByteString[] {
  const found: ByteString[] = []
  for (const path of paths) if (found.length === 0 || !isWithin(path, found.at(-1)!)) found.push(path)
  return found
}
