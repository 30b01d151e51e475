import {posix} from 'node:path'
import {okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {DISPLACED_FOLDER} from '../../../core/drivers/metadata.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {ByteString} from '../../../core/programs/tar-format.js'
import {queryScript, quote, quoteName, runScript} from './host.js'
import {MOVE, withMoveMounts, type ChooseMount, type Move} from './private-mount.js'
import {displacementBase, type RestoreSite, type Survey} from './survey.js'
import {parentOf, rebase} from './tree.js'

/** Maximum number of file names in one shell command. */
const MAX_NAMES = 200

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

/** Where a restore keeps the files that it replaces. */
interface Displacement {
  /** The new folders that hold them. */
  readonly stores: readonly ByteString[]
  readonly displaced: readonly Move[]
}

/**
 * Renames the old files out of the way and the restored ones into place. Both steps run in one script, because SSH
 * logins might not work in between, for example while `~/.ssh` is gone. Ctrl-C does not stop the script. Fails like
 * `withMoveMounts`.
 * @param onStart called before the first file is moved
 */
export function swap(
  site: RestoreSite,
  found: Survey,
  {displaced, id, incoming}: Moves,
  onStart: (displacement: Displacement) => unknown,
): ResultAsync<void, Failure> {
  const baseOf = (path: ByteString): ByteString => displacementBase(path, site.roots, found)
  const asideOf = (path: ByteString): ByteString => rebase(path, baseOf(path), displacedFolderIn(baseOf(path), id))
  const departureOf = (path: ByteString): Move => [path, asideOf(path)]
  const arrivalOf = (path: ByteString): Move => [incoming.get(path)!, path]
  // New files may have appeared since the restore began. To avoid overwriting them, check every target path again and
  // move any existing file aside.
  const targets = [...new Set([...displaced, ...incoming.keys()])]

  function commandFor(directory: ByteString, paths: readonly ByteString[], chooseMount: ChooseMount): string {
    const lines = [`make_and_enter ${quote(directory)}`]
    if (site.roots.some((root) => isWithin(directory, root.path))) lines.push('unlock_here')

    for (const [target, group] of Map.groupBy(paths, (path) => parentOf(asideOf(path)))) {
      lines.push(chooseMount(departureOf(group[0]!)), `displace ${quote(target)} ${quoteNames(group)}`)
    }

    const arriving = paths.filter((path) => incoming.has(path))
    for (const [source, group] of Map.groupBy(arriving, (path) => parentOf(incoming.get(path)!))) {
      lines.push(`enter ${quote(source)}`, 'unlock_here')
      lines.push(chooseMount(arrivalOf(group[0]!)), `move ${quote(directory)} ${quoteNames(group)}`)
    }

    return lines.join('\n')
  }

  function* commands(chooseMount: ChooseMount): Generator<ByteString> {
    yield* [NO_FOLLOW, MOVE, "trap '' HUP INT TERM"]
    // Process parent directories first. If a file is in the way of a restored directory, it is then moved aside before
    // the directory is needed.
    const byDirectory = Map.groupBy(targets, parentOf)
    for (const directory of [...byDirectory.keys()].sort()) {
      const paths = byDirectory.get(directory)!
      for (let start = 0; start < paths.length; start += MAX_NAMES) {
        yield commandFor(directory, paths.slice(start, start + MAX_NAMES), chooseMount)
      }
    }
  }

  function* moves(): Generator<Move> {
    for (const path of targets) yield departureOf(path)

    for (const path of incoming.keys()) yield arrivalOf(path)
  }

  return withMoveMounts(site, moves, (chooseMount, programs) =>
    safeTry(async function* () {
      const stores = yield* createDisplacedFolders(site, new Set(displaced.map((path) => baseOf(path))), id)
      await onStart({stores, displaced: displaced.map((path) => departureOf(path))})

      const lasting = {...site, programs: programs.uninterruptible()}
      return runScript(lasting, `replace the files of ${site.service}`, commands(chooseMount))
    }),
  )
}

/**
 * Creates the folders in which a restore keeps replaced files, and returns them. Fails if one already exists, so that
 * nothing in it can be overwritten.
 */
function createDisplacedFolders(
  site: RestoreSite,
  bases: ReadonlySet<ByteString>,
  id: string,
): ResultAsync<ByteString[], Failure> {
  if (bases.size === 0) return okAsync([])

  const commands = [...bases].map((base) => `open_store ${quote(base)}; mkdir ${quote(id)}`)
  const created = runScript(site, 'create a folder for the files that the restore moves aside', [
    NO_FOLLOW,
    OPEN_STORE,
    ...commands,
  ])
  return created.map(() => [...bases].map((base) => displacedFolderIn(base, id)))
}

/**
 * Renames restored files into place, but never over an existing path. Returns the paths that have been taken in the
 * meantime. Fails like `withMoveMounts`.
 * @param incoming see `Moves`
 */
export function moveIntoGaps(
  site: Pick<RestoreSite, 'host' | 'programs' | 'service' | 'user'>,
  incoming: Moves['incoming'],
): ResultAsync<ByteString[], Failure> {
  const arrivalOf = (path: ByteString): Move => [incoming.get(path)!, path]

  function* commands(chooseMount: ChooseMount): Generator<ByteString> {
    yield* [NO_FOLLOW, MOVE, 'move_option=--no-clobber']
    for (const [source, paths] of Map.groupBy(incoming.keys(), (path) => parentOf(incoming.get(path)!))) {
      const directory = quote(parentOf(paths[0]!))
      yield chooseMount(arrivalOf(paths[0]!))
      for (let start = 0; start < paths.length; start += MAX_NAMES) {
        const names = quoteNames(paths.slice(start, start + MAX_NAMES))
        yield `enter ${quote(source)}; unlock_here; set -- ${names}; move ${directory} "$@"`
        yield String.raw`for name; do if [ -e "$name" ] || [ -L "$name" ]; then printf '%s\0' ${directory}"/$name"; fi; done`
      }
    }
  }

  function* moves(): Generator<Move> {
    for (const path of incoming.keys()) yield arrivalOf(path)
  }

  const left = withMoveMounts(site, moves, (chooseMount, programs) => {
    const lasting = {...site, programs: programs.uninterruptible()}
    return queryScript(lasting, `put back the files of ${site.service}`, commands(chooseMount))
  })
  return left.map((paths) => paths.map((path) => posix.normalize(path)))
}

function quoteNames(paths: readonly ByteString[]): string {
  return paths.map((path) => quoteName(path)).join(' ')
}
