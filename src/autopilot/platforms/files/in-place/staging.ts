import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {formatSize} from '../../../../domain/text/size.js'
import {DISPLACED_FOLDER} from '../../../core/drivers/metadata.js'
import {collecting, pacedCollection} from '../../../core/programs/garbage.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {Chunks} from '../../../core/programs/streams.js'
import {readEntries} from '../../../core/programs/tar-entries.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {absoluteName} from '../../../core/programs/tar.js'
import type {Changes} from './compare.js'
import type {BackupSource} from './contents.js'
import {queryScript, quote, quoteName, runScript} from './host.js'
import {MOVE, withMoveMounts, withPrivateMounts, type Move} from './private-mount.js'
import type {FilePlacement} from './roots.js'
import discard from './scripts/discard.sh'
import space from './scripts/space.sh'
import {snapshotAsTar} from './snapshot-tar.js'
import {displacementBase, type RestoreSite, type Survey} from './survey.js'
import {OPEN_STORE, displacedFolderIn} from './swap.js'
import {copyString, parentOf, storedPath, type DesiredFile, type Tree} from './tree.js'
import {unpackToFolders, type RoutedEntry} from './unpack-staged.js'

const BLOCK_BYTES = 4096

/** A pool such as mergerfs may refuse a link between two of its folders, and so does Linux for another user's file. */
const LINK_OR_COPY = `sh -c 'ln -PT "$0" "$1" 2>/dev/null || cp -aT "$0" "$1"'`

export const SPACE = shellScript([space])

export const DISCARD = shellScript([discard], {DISPLACED_FOLDER})

type StagingSite = Pick<RestoreSite, 'host' | 'programs' | 'service' | 'user'>

/**
 * Returns the name of the temporary folder into which a restore extracts a service's files. The name is always the
 * same, so that the next restore can find and delete the folder if this one is killed.
 */
export function stagingName({service}: StagingSite): string {
  return `incoming-${encodeURIComponent(service)}`
}

/** Deletes the temporary files that this or an earlier restore has extracted. Fails like `runCommand`. */
export function discardStaged(site: RestoreSite, {boundaries}: Survey): ResultAsync<void, Failure> {
  const tops = site.roots.map(({top}) => top)
  const inner = [...boundaries].filter((boundary) => tops.some((top) => isWithin(boundary, top)))
  return discardStagedIn(site, new Set([...tops, ...tops.map((top) => parentOf(top)), ...inner]))
}

/** Deletes the staging folder of a service below each base. Fails like `runCommand`. */
export function discardStagedIn(site: StagingSite, bases: Iterable<ByteString>): ResultAsync<void, Failure> {
  const name = stagingName(site)
  const commands = [...bases].map((base) => `discard ${quote(parentOf(displacedFolderIn(base, name)))} ${quote(name)}`)
  const lasting = {...site, programs: site.programs.uninterruptible()}
  return runScript(lasting, 'delete temporary files', [NO_FOLLOW, DISCARD, ...commands])
}

/**
 * Creates the staging folder of a service below each base. Passes `use` the paths through which programs may write to
 * them, by base. Fails like `withPrivateMounts`.
 * @param targets the paths to which the staged files will be moved
 */
export function withStagingFolders<T>(
  site: StagingSite,
  bases: readonly ByteString[],
  targets: readonly ByteString[],
  use: (folders: ReadonlyMap<ByteString, string>) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const name = stagingName(site)
  const create = (base: ByteString): ByteString => `${OPEN_STORE}\nopen_store ${quote(base)}\nmkdir ${quote(name)}`
  function mount(open: (base: ByteString) => ByteString, below: string): ResultAsync<T, Failure> {
    const stores = bases.map((base) => ({path: parentOf(displacedFolderIn(base, name)), open: open(base)}))
    return withPrivateMounts(site, stores, targets, (paths) =>
      use(new Map(bases.map((base, index) => [base, `${paths[index]}/${below}`]))),
    )
  }

  if (site.user === undefined) return mount(create, name)

  // A squashed root cannot enter the user's private folder, so it mounts the base.
  const created = runScript(site, 'create a temporary folder', [NO_FOLLOW, ...bases.map((base) => create(base))])
  return created.andThen(() => mount((base) => `enter ${quote(base)}`, `${DISPLACED_FOLDER}/${name}`))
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
 * file's temporary path. Fails if the backup cannot be read, and like `withPrivateMounts`.
 */
export function stage(
  site: RestoreSite,
  source: BackupSource,
  {pathOf, tree}: FilePlacement,
  changes: Changes,
): ResultAsync<ReadonlyMap<ByteString, ByteString>, Failure> {
  if (changes.incoming.length === 0) return okAsync(new Map())

  const name = stagingName(site)
  // restic needs root's credentials, so another user gets the files through tar.
  const snapshot = site.user === undefined ? source.snapshot : undefined
  const baseOf = (path: ByteString): ByteString => displacementBase(path, site.roots, changes)
  const folderOf = (path: ByteString): ByteString => displacedFolderIn(baseOf(path), name)
  const extractedPath = (path: ByteString): ByteString =>
    folderOf(path) + (snapshot ? storedPath(path, site.roots) : path)
  /**
   * Returns the temporary path at which an extracted file waits until the restore moves it into place. restic extracts
   * a file under its path in the backup, which can differ from its path on the host.
   */
  function stagedPath(path: ByteString): ByteString {
    const extracted = extractedPath(path)
    return extracted.endsWith(path.slice(path.lastIndexOf('/'))) ? extracted : `${folderOf(path)}/_renamed${path}`
  }

  /** The hard links to a file in another staging folder, which tar cannot create. */
  const distantLinks = new Map<ByteString, ByteString>()

  async function* changedEntries(bytes: Chunks, folders: ReadonlyMap<ByteString, string>): AsyncGenerator<RoutedEntry> {
    const written = new Set<DesiredFile | undefined>()
    const collect = pacedCollection()
    for await (const {entry, take} of readEntries(bytes)) {
      collect()
      const path = pathOf(entry.path) ?? ''
      const wanted = tree.get(path)
      if (wanted === undefined || wanted.state === 'same' || written.has(wanted)) continue

      const folder = folders.get(baseOf(path))
      if (folder === undefined) continue
      if (entry.type === 'link') {
        const target = pathOf(absoluteName(entry.link!)) ?? ''
        if (!written.has(tree.get(target))) {
          throw new Error(`${toText(path)} is a hard link to a file that is not restored`)
        }

        if (baseOf(target) === baseOf(path)) yield {folder, entry: {...entry, path, link: `.${target}`}, take}
        else distantLinks.set(copyString(path), copyString(target))
      } else if (entry.type === wanted.type) {
        yield {folder, entry: {...entry, path}, take}
      } else {
        continue
      }

      written.add(wanted)
    }
  }

  /**
   * Runs after the extraction. Creates missing parent directories and hard links, and renames the files whose path on the
   * host differs from that in the backup.
   */
  function complete(): ResultAsync<void, Failure> {
    const implied: ByteString[] = []
    for (const [path, {mode, state, type}] of tree) {
      if (type === 'directory' && mode === undefined && state !== 'same') implied.push(extractedPath(path))
    }

    const links = [...distantLinks].map(([path, target]): Move => [extractedPath(target), extractedPath(path)])
    const relinks = [...changes.relinks].map(([path, survivor]): Move => [survivor, extractedPath(path)])
    const renames = changes.incoming
      .filter((path) => extractedPath(path) !== stagedPath(path))
      .map((path): Move => [extractedPath(path), stagedPath(path)])
    if (implied.length + links.length + relinks.length + renames.length === 0) return okAsync()

    const moves = (): Move[] => [...links, ...relinks, ...renames]
    return withMoveMounts(site, moves, (chooseMount, programs) =>
      runScript({...site, programs}, 'prepare the restored files', [
        NO_FOLLOW,
        MOVE,
        ...implied.map((path) => `make_and_enter ${quote(path)}`),
        ...links.flatMap((link) => [chooseMount(link), betweenFolders('ln -PT', link)]),
        ...relinks.flatMap((link) => [
          `make_and_enter ${quote(parentOf(link[1]))}; unlock_here`,
          chooseMount(link),
          betweenFolders(LINK_OR_COPY, link),
        ]),
        ...renames.flatMap((rename) => [chooseMount(rename), betweenFolders('mv -T', rename)]),
      ]),
    )
  }

  const byBase = Map.groupBy(changes.extracted ?? changes.incoming, baseOf)
  function extract(folders: ReadonlyMap<ByteString, string>): ResultAsync<unknown, Failure> {
    if (snapshot === undefined) {
      const wantedAt = (stored: ByteString): DesiredFile | undefined => tree.get(pathOf(stored) ?? '')
      const isChanged = (stored: ByteString): boolean => (wantedAt(stored)?.state ?? 'same') !== 'same'
      const stream = source.snapshot ? snapshotAsTar(source.snapshot, source.path, wantedAt) : source.stream
      return unpackToFolders(site, stream.index?.only(isChanged) ?? stream, (bytes) => changedEntries(bytes, folders))
    }

    return safeTry(async function* () {
      for (const [base, folder] of folders) {
        // Keep all hard links of the same file adjacent in the list, so that they are extracted together. A long list
        // is split across several extract commands.
        const groups = Map.groupBy(byBase.get(base) ?? [], (path) => tree.get(path)!.linkGroup ?? path)
        const names = [...groups.values()].flat().map((path) => toText(storedPath(path, site.roots)))
        const chosen = names.map((stored) => (isWithin(source.path, stored) ? source.path : stored))
        if (chosen.length > 0) yield* snapshot.extract(folder, chosen)
      }

      return ok()
    })
  }

  return safeTry(async function* () {
    const bases = new Set([...byBase.keys(), ...[...changes.relinks.keys()].map((path) => baseOf(path))])
    yield* withStagingFolders(site, [...bases], changes.incoming, extract)
    yield* complete()
    return ok(new Map(changes.incoming.map((path) => [path, stagedPath(path)])))
  })
}

/** Returns shell commands that run a command with two paths, without following links in their folders. */
function betweenFolders(command: string, [from, to]: Move): ByteString {
  return `enter ${quote(parentOf(from))}
from_here_to ${quote(parentOf(to))} ${command} $HERE${quoteName(from)} $THERE${quoteName(to)}`
}
