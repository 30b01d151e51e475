import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {groupBy} from '../../../../domain/group-by.js'
import {formatSize} from '../../../../domain/text/size.js'
import {DISPLACED_FOLDER} from '../../../core/drivers/metadata.js'
import {collecting, pacedCollection} from '../../../core/programs/garbage.js'
import {ENTER, isWithin} from '../../../core/programs/paths.js'
import type {Chunks} from '../../../core/programs/streams.js'
import {ARCHIVE_END, readEntries} from '../../../core/programs/tar-entries.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {absoluteName, unpackingProgram} from '../../../core/programs/tar.js'
import type {Changes} from './compare.js'
import {encodeEntry, extractFrom, type BackupSource} from './contents.js'
import {queryScript, quote, runScript, withOpenDirectory} from './host.js'
import type {Placement} from './roots.js'
import {displacementBase, type RestoreSite, type Survey} from './survey.js'
import {OPEN_STORE, displacedFolderIn} from './swap.js'
import {parentOf, rebase, storedPath, upwardsFrom, type DesiredFile, type Tree} from './tree.js'

const BLOCK_BYTES = 4096

/**
 * Shell script that prints the disk space for a directory that may not exist yet: its device, total blocks, blocks free
 * for root, blocks free for others, block size, total inodes and free inodes.
 */
export const SPACE = String.raw`space() {
  folder=$1
  while [ ! -d "$folder" ]; do folder=$(dirname -- "$folder"); done
  printf '%s %s\0' "$(stat -c %d -- "$folder")" "$(stat -f -c '%b %f %a %S %c %d' -- "$folder")"
}`

/** Shell function that deletes the staged files of a service, and their parent folder if it is then empty. */
export const DISCARD = `discard() {
  if [ -d "$1" ] && [ ! -L "$1" ] && cd -P -- "$1" 2>/dev/null && [ "$PWD" = "$1" ]; then
    [ -L "$2" ] || [ ! -d "$2" ] || find "$2" -type d '!' -perm -700 -exec chmod u+rwx {} ';'
    rm -rf -- "$2"
    cd ..
    rmdir ${DISPLACED_FOLDER} 2>/dev/null || :
  fi
}`

/** Shell function that prints its first argument if the user is root, and another account can write to any argument. */
const EXPOSED = String.raw`exposed() {
  [ "$(id -u)" != 0 ] || [ -z "$(find "$@" -maxdepth 0 '(' ! -uid 0 -o -perm /022 ! -perm -1000 ')')" ] || printf '%s\0' "$1"
}`

/**
 * Returns the name of the temporary folder into which a restore extracts a service's files. The name is always the
 * same, so that the next restore can find and delete the folder if this one is killed.
 */
function stagingName({service}: RestoreSite): string {
  return `incoming-${encodeURIComponent(service)}`
}

/** Deletes the temporary files that this or an earlier restore has extracted. Fails like `runCommand`. */
export function discardStaged(site: RestoreSite, {boundaries}: Survey): ResultAsync<void, Failure> {
  const tops = site.roots.map(({top}) => top)
  const inner = [...boundaries].filter((boundary) => tops.some((top) => isWithin(boundary, top)))
  const bases = new Set([...tops, ...tops.map((top) => parentOf(top)), ...inner])
  const name = stagingName(site)
  const commands = [...bases].map((base) => `discard ${quote(parentOf(displacedFolderIn(base, name)))} ${quote(name)}`)
  return runScript({...site, programs: site.programs.uninterruptible()}, 'delete temporary files', [
    DISCARD,
    ...commands,
  ])
}

/**
 * Fails with `no-capacity` if a filesystem lacks the space to hold the files being restored alongside their current
 * versions.
 */
export function checkSpace(site: RestoreSite, tree: Tree, changes: Survey): ResultAsync<void, Failure> {
  const needed = new Map<ByteString, number>()
  const counted = new Set<string | undefined>()
  for (const [path, {size = 0, dataBytes = size, linkGroup, state}] of collecting(tree)) {
    if (state === 'same' || counted.has(linkGroup)) continue
    if (linkGroup !== undefined) counted.add(linkGroup)

    const base = displacementBase(path, site.roots, changes)
    needed.set(base, (needed.get(base) ?? 0) + Math.ceil(dataBytes / BLOCK_BYTES) * BLOCK_BYTES)
  }

  if (needed.size === 0) return okAsync()

  const commands = [...needed.keys()].map((base) => `space ${quote(base)}`)
  return queryScript(site, 'measure the free space', [SPACE, ...commands]).andThen((records) => {
    const byDevice = new Map<number | undefined, number>()
    for (const [index, [base, bytes]] of [...needed].entries()) {
      const [device, blocks, free = 0, available = 0, blockBytes = 0] = (records[index] ?? '').split(' ').map(Number)
      const total = (byDevice.get(device) ?? 0) + bytes
      const freeBytes = (changes.isSuperuser ? free : available) * blockBytes
      byDevice.set(device, total)
      // Skip the free space check if the filesystem reports no size, as some network filesystems do.
      if (!blocks || total <= freeBytes) continue

      const amounts = `the restore needs ${formatSize(total)} in ${toText(base)}, but only ${formatSize(freeBytes)} are free`
      return fail('no-capacity', amounts, {
        hint: `A restore keeps the files that it replaces, so both versions must fit. Free some space, or restore fewer files with --path. Check the ${DISPLACED_FOLDER} folders of earlier restores before you delete them: their files may be in no backup`,
      })
    }

    return ok()
  })
}

/**
 * Extracts the changed files from a backup into private temporary folders on their target filesystems, and returns each
 * file's temporary path. The folders are new, so symbolic links in the live data cannot redirect the writes. Fails if
 * the backup cannot be read. Also returns the failures of `runCommand`.
 */
export function stage(
  site: RestoreSite,
  source: BackupSource,
  {pathOf, tree}: Placement,
  changes: Changes,
): ResultAsync<ReadonlyMap<ByteString, ByteString>, Failure> {
  if (changes.incoming.length === 0) return okAsync(new Map())

  const name = stagingName(site)
  const folderOf = (path: ByteString): ByteString =>
    displacedFolderIn(displacementBase(path, site.roots, changes), name)
  const extractedPath = (path: ByteString): ByteString =>
    folderOf(path) + (source.snapshot ? storedPath(path, site.roots) : path)
  /**
   * Returns the temporary path at which an extracted file waits until the restore moves it into place. restic extracts
   * a file under its path in the backup, which can differ from its path on the host.
   */
  function stagedPath(path: ByteString): ByteString {
    const extracted = extractedPath(path)
    return extracted.endsWith(path.slice(path.lastIndexOf('/'))) ? extracted : `${folderOf(path)}/_renamed${path}`
  }

  /** Extracts the files of some bases from the archive. `folder` is the path at which tar finds the directory `top`. */
  function unpack(bases: readonly ByteString[], top: ByteString, folder: string): ResultAsync<void, Failure> {
    const convert = (bytes: Chunks): Chunks => changedEntries(bytes, bases, top)
    return extractFrom(source.stream, convert, unpackingProgram(folder, site.host), site)
  }

  async function* changedEntries(bytes: Chunks, bases: readonly ByteString[], top: ByteString): Chunks {
    const entryPath = (path: ByteString): ByteString => rebase(extractedPath(path), top, '/')
    const written = new Set<DesiredFile | undefined>()
    const collect = pacedCollection()
    for await (const {entry, take} of readEntries(bytes)) {
      collect()
      const path = pathOf(entry.path) ?? ''
      const wanted = tree.get(path)
      if (wanted === undefined || wanted.state === 'same' || written.has(wanted)) continue
      if (!bases.includes(displacementBase(path, site.roots, changes))) continue
      if (entry.type === 'link') {
        const target = pathOf(absoluteName(entry.link!)) ?? ''
        if (!written.has(tree.get(target))) {
          throw new Error(`${toText(path)} is a hard link to a file that is not restored`)
        }

        yield* encodeEntry({...entry, path: entryPath(path), link: `.${entryPath(target)}`}, take)
      } else if (entry.type === wanted.type) {
        yield* encodeEntry({...entry, path: entryPath(path)}, take)
      } else {
        continue
      }

      written.add(wanted)
    }

    yield ARCHIVE_END
  }

  /**
   * Yields the shell commands to run after extracting files from a backup. They create missing parent directories, and
   * rename files whose path on the host differs from that in the backup.
   */
  function* completions(): Generator<ByteString> {
    for (const [path, {mode, state, type}] of tree) {
      if (type === 'directory' && mode === undefined && state !== 'same') yield `mkdir -p ${quote(extractedPath(path))}`
    }

    for (const path of changes.incoming) {
      const [from, to] = [extractedPath(path), stagedPath(path)]
      if (from !== to) yield `mkdir -p ${quote(parentOf(to))}; mv -T ${quote(from)} ${quote(to)}`
    }
  }

  const byBase = groupBy(changes.extracted ?? changes.incoming, (path) => displacementBase(path, site.roots, changes))
  function extract(base: ByteString, folder: string): ResultAsync<void, Failure> {
    if (source.snapshot === undefined) return unpack([base], displacedFolderIn(base, name), folder)

    // Keep all hard links of the same file adjacent in the list, so that they are extracted together. A long list is
    // split across several extract commands.
    const groups = groupBy(byBase.get(base)!, (path) => tree.get(path)!.linkGroup ?? path)
    const names = [...groups.values()].flat().map((path) => toText(storedPath(path, site.roots)))
    const chosen = names.map((stored) => (isWithin(source.path, stored) ? source.path : stored))
    return source.snapshot.extract(folder, chosen)
  }

  return safeTry(async function* () {
    const bases = [...byBase.keys()]
    const commands = bases.flatMap((base) => [
      `open_store ${quote(base)}; mkdir ${quote(name)}`,
      `exposed ${[...upwardsFrom(base)].map((folder) => quote(folder)).join(' ')}`,
    ])
    const action = 'create a folder for the restored files'
    const exposed = yield* queryScript(site, action, [ENTER, OPEN_STORE, EXPOSED, ...commands])
    const safe = bases.filter((base) => !exposed.includes(base))
    // Each pass over an archive reads all of it, so the safe bases share one.
    if (source.snapshot === undefined && safe.length > 0) yield* unpack(safe, '/', '/')

    for (const base of bases) {
      if (exposed.includes(base)) {
        // The other account could have replaced the folder, so create it again in a store that stays open.
        const open = [ENTER, OPEN_STORE, `open_store ${quote(base)}; rmdir ${quote(name)}; mkdir ${quote(name)}`]
        yield* withOpenDirectory(site, open, (store) => extract(base, `${store}/${name}`))
      } else if (source.snapshot !== undefined) {
        yield* extract(base, toText(displacedFolderIn(base, name)))
      }
    }

    const remaining = [...completions()]
    if (remaining.length > 0) yield* runScript(site, 'prepare the restored files', remaining)
    return ok(new Map(changes.incoming.map((path) => [path, stagedPath(path)])))
  })
}
