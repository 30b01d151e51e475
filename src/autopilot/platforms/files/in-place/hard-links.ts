/** Brings a lost name of a hard-linked file back as a link to a name that has survived, instead of as a copy. */

import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {collecting} from '../../../core/programs/garbage.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import {toBytes, type ByteString} from '../../../core/programs/tar-format.js'
import {absoluteName} from '../../../core/programs/tar.js'
import type {FileEntry} from '../../../core/state/catalog-records.js'
import {hasOwnerAndMode} from './attributes.js'
import {compareChecksums} from './checksums.js'
import {queryScript, quote} from './host.js'
import {displacementBase, listHost, type LiveFile, type RestoreSite, type Survey} from './survey.js'
import {copyString, innermost, parentOf, upwardsFrom, type DesiredFile, type Tree} from './tree.js'

/** Maps each path that is restored as a hard link to the surviving name of its file. */
export type Relinks = ReadonlyMap<ByteString, ByteString>

/** Shell function that prints a directory if it exists, and no symbolic link leads to it. */
const IF_DIRECT = String.raw`if_direct() { if try_enter "$1" 2>/dev/null; then printf '%s\0' "$1"; fi; }`

/** Returns the names of each hard-linked file in the file list of a backup. */
export function linkedNames(files: Iterable<FileEntry>): ByteString[][] {
  const links: {readonly name: string; readonly first: string}[] = []
  for (const {link = '', path, type} of files) if (type === 'link') links.push({name: path, first: absoluteName(link)})

  return [...Map.groupBy(links, ({first}) => first)].map(([first, others]) =>
    [first, ...others.map(({name}) => name)].map((name) => toBytes(name)),
  )
}

/**
 * Finds a surviving name for the files to restore, also outside the restored paths. It must have the contents, owner,
 * mode and time from the backup, and lie on the same mount. Fails like `runCommand` and `RestoreSite.hardLinks`.
 * @param lost the paths that the restore has to write
 * @param isVerified true if the contents of the paths whose state is `same` have been compared already
 */
export function findRelinks(
  site: RestoreSite,
  tree: Tree,
  found: Survey,
  {isVerified, lost}: {readonly isVerified: boolean; readonly lost: ReadonlySet<ByteString>},
): ResultAsync<Relinks, Failure> {
  const {hardLinks} = site
  if (hardLinks === undefined || ![...lost].some((path) => tree.get(path)!.type === 'file')) return okAsync(new Map())
  return safeTry(async function* () {
    const groups = (yield* hardLinks()).filter((names) => names.some((name) => lost.has(name)))
    const isKept = (name: ByteString): boolean => !lost.has(name) && (tree.get(name)?.state ?? 'same') === 'same'
    const live = yield* inspect(site, groups.flat().filter(isKept))
    const mountOf = (folder: ByteString): ByteString | undefined => innermost(folder, found.boundaries)

    const candidates: Tree = new Map()
    const relinks = new Map<ByteString, ByteString>()
    for (const names of groups) {
      const gone = names.filter((name) => lost.has(name))
      const wanted = tree.get(gone[0]!)!
      const mounts = gone.map((name) => mountOf(displacementBase(name, site.roots, found)))
      // A link to a name outside the restored paths would separate the file from a name inside them.
      const inside = names.filter((name) => isKept(name) && tree.has(name))
      const survivor = (inside.length > 0 ? inside : names).find(
        (name) => hasMetadata(wanted, live.get(name)) && mounts.every((mount) => mount === mountOf(parentOf(name))),
      )
      if (survivor === undefined || gone.some((name) => tree.get(name)!.content !== wanted.content)) continue

      if (!isVerified || inside.length === 0) candidates.set(survivor, {...wanted, state: 'same'})

      for (const name of gone) relinks.set(name, survivor)
    }

    yield* compareChecksums(site, candidates, () => true)
    return ok(new Map([...relinks].filter(([, survivor]) => candidates.get(survivor)?.state !== 'different')))
  })
}

/** Returns the topmost of the paths to restore that can be extracted with all their contents. */
export function wholePaths(tree: Tree): ByteString[] {
  const partial = new Set<ByteString>()
  const needed = new Set<ByteString>()
  for (const [path, {state}] of collecting(tree)) {
    if (state !== 'same') needed.add(path)
    else if (!partial.has(parentOf(path))) for (const folder of upwardsFrom(parentOf(path))) partial.add(folder)
  }

  const isWhole = (path: ByteString): boolean => needed.has(path) && !partial.has(path)
  return [...needed].filter((path) => isWhole(path) && !isWhole(parentOf(path)))
}

/** Returns the restored directories around new links that have ACLs or extended attributes, which nothing extracts. */
export function foldersWithAttributes(tree: Tree, relinks: Relinks): ByteString[] {
  const folders = new Set([...relinks.keys()].flatMap((path) => [...upwardsFrom(parentOf(path))]))
  return [...folders].filter((path) => tree.get(path)?.extended !== undefined)
}

function hasMetadata(wanted: DesiredFile, file: LiveFile | undefined): boolean {
  if (file?.type !== 'file' || wanted.type !== 'file' || wanted.content === undefined) return false

  // Some archive formats store no fractions of a second.
  const hasTime = Math.abs(Number(wanted.mtime) - Number(file.mtime)) < 1
  return hasTime && wanted.size === file.size && hasOwnerAndMode(wanted, file)
}

/** Lists those of some files that exist, except behind a symbolic link, which an application may have planted. */
function inspect(site: RestoreSite, paths: readonly ByteString[]): ResultAsync<Map<ByteString, LiveFile>, Failure> {
  const live = new Map<ByteString, LiveFile>()
  if (paths.length === 0) return okAsync(live)
  return safeTry(async function* () {
    const commands = [...new Set(paths.map((path) => parentOf(path)))].map((folder) => `if_direct ${quote(folder)}`)
    const direct = new Set(yield* queryScript(site, 'look for hard links', [NO_FOLLOW, IF_DIRECT, ...commands]))
    const reachable = paths.filter((path) => direct.has(parentOf(path)))
    yield* listHost({...site, roots: []}, (file) => void live.set(copyString(file.path), file), reachable)
    return ok(live)
  })
}
