import {posix} from 'node:path'
import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {groupBy} from '../../../../domain/group-by.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {DISPLACED_FOLDER} from '../../../core/drivers/metadata.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {ByteString} from '../../../core/programs/tar-format.js'
import {queryScript, quote, quoteName, runScript} from './host.js'
import move from './scripts/move.sh'
import {displacementBase, type RestoreSite, type Survey} from './survey.js'
import {parentOf, rebase} from './tree.js'

/** Maximum number of file names in one shell command. */
const MAX_NAMES = 200

const MOVE = shellScript([move])

/**
 * Shell function that creates and enters the folder where a restore keeps the files that it replaces. It makes the
 * folder private each time, because a container may have run `chown -R` on it. That step is allowed to fail, since some
 * filesystems have no owners.
 */
export const OPEN_STORE = `open_store() {
  make_and_enter "\${1%/}/${DISPLACED_FOLDER}" -m 700
  { chown "$(id -u)" . && chmod 00700 . && setfacl -b .; } 2>/dev/null || :
}`

interface Moves {
  /** The name of the folders into which this restore moves the replaced files. */
  readonly id: string
  readonly displaced: readonly ByteString[]
  /**
   * Maps each destination path of a restore to the temporary file that will be moved there. The temporary file has the
   * same name and is on the same filesystem.
   */
  readonly incoming: ReadonlyMap<ByteString, ByteString>
}

/** Returns the path of the folder below `base` in which one restore keeps the files that it replaced. */
export function displacedFolderIn(base: ByteString, name: string): ByteString {
  return rebase(`/${DISPLACED_FOLDER}/${name}`, '/', base)
}

/** Returns the location of a file after a restore has moved it aside. */
export function displacedPath(path: ByteString, base: ByteString, id: string): ByteString {
  return rebase(path, base, displacedFolderIn(base, id))
}

/**
 * Creates the folders in which a restore keeps replaced files, and returns them. Fails if one already exists, so that
 * nothing in it can be overwritten.
 */
export function createDisplacedFolders(
  site: RestoreSite,
  found: Survey,
  {displaced, id}: Omit<Moves, 'incoming'>,
): ResultAsync<ByteString[], Failure> {
  const bases = [...new Set(displaced.map((path) => displacementBase(path, site.roots, found)))]
  if (bases.length === 0) return okAsync([])

  const commands = bases.map((base) => `open_store ${quote(base)}; mkdir ${quote(id)}`)
  const created = runScript(site, 'create a folder for the files that the restore moves aside', [
    NO_FOLLOW,
    OPEN_STORE,
    ...commands,
  ])
  return created.map(() => bases.map((base) => displacedFolderIn(base, id)))
}

/**
 * Renames the old files out of the way and the restored ones into place. Both steps run in one script, because SSH
 * logins might not work in between, for example while `~/.ssh` is gone. Ctrl-C does not stop the script. Returns the
 * failures of `runCommand`.
 */
export function swap(site: RestoreSite, found: Survey, {displaced, id, incoming}: Moves): ResultAsync<void, Failure> {
  // New files may have appeared since the restore began. To avoid overwriting them, check every target path again and
  // move any existing file aside.
  const byDirectory = groupBy(new Set([...displaced, ...incoming.keys()]), parentOf)
  function commandFor(directory: ByteString, paths: readonly ByteString[]): string {
    const lines = [`make_and_enter ${quote(directory)}`]
    if (site.roots.some((root) => isWithin(directory, root.path))) lines.push('unlock_here')

    const asideOf = (path: ByteString): ByteString =>
      parentOf(displacedPath(path, displacementBase(path, site.roots, found), id))
    for (const [target, group] of groupBy(paths, asideOf)) {
      lines.push(`displace ${quote(target)} ${group.map((path) => quoteName(path)).join(' ')}`)
    }

    const arriving = paths.filter((path) => incoming.has(path))
    for (const [source, group] of groupBy(arriving, (path) => parentOf(incoming.get(path)!))) {
      const names = group.map((path) => quoteName(path)).join(' ')
      lines.push(`enter ${quote(source)}`, 'unlock_here', `move ${quote(directory)} ${names}`)
    }

    return lines.join('\n')
  }

  function* commands(): Generator<ByteString> {
    yield* [NO_FOLLOW, MOVE, "trap '' HUP INT TERM"]
    // Process parent directories first. If a file is in the way of a restored directory, it is then moved aside before
    // the directory is needed.
    for (const directory of [...byDirectory.keys()].sort()) {
      const paths = byDirectory.get(directory)!
      for (let start = 0; start < paths.length; start += MAX_NAMES) {
        yield commandFor(directory, paths.slice(start, start + MAX_NAMES))
      }
    }
  }

  return runScript(
    {...site, programs: site.programs.uninterruptible()},
    `replace the files of ${site.service}`,
    commands(),
  )
}

/**
 * Renames restored files into place, but never over an existing path. Returns the paths that have been taken in the
 * meantime, or the failures of `runCommand`.
 * @param incoming see `Moves`
 */
export function moveIntoGaps(
  site: Pick<RestoreSite, 'host' | 'programs' | 'service'>,
  incoming: Moves['incoming'],
): ResultAsync<ByteString[], Failure> {
  function* commands(): Generator<ByteString> {
    yield* [NO_FOLLOW, MOVE, 'move_option=--no-clobber']
    for (const [source, paths] of groupBy(incoming.keys(), (path) => parentOf(incoming.get(path)!))) {
      const directory = quote(parentOf(paths[0]!))
      for (let start = 0; start < paths.length; start += MAX_NAMES) {
        const names = paths.slice(start, start + MAX_NAMES).map((path) => quoteName(path))
        yield `enter ${quote(source)}; unlock_here; set -- ${names.join(' ')}; move ${directory} "$@"`
        yield String.raw`for name; do if [ -e "$name" ] || [ -L "$name" ]; then printf '%s\0' ${directory}"/$name"; fi; done`
      }
    }
  }

  const lasting = {...site, programs: site.programs.uninterruptible()}
  const left = queryScript(lasting, `put back the files of ${site.service}`, commands())
  return left.map((paths) => paths.map((path) => posix.normalize(path)))
}
