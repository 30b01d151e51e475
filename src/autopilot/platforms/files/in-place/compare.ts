import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {decodeUtf8, encodeUtf8, toText, type ByteString} from '../../../core/programs/file-names.js'
import {collecting} from '../../../core/programs/garbage.js'
import {hasOwnerAndMode} from './attributes.js'
import {compareChecksums} from './checksums.js'
import {findRelinks, wholePaths, type Relinks} from './hard-links.js'
import {checkMovable, survey, type LiveFile, type RestoreSite, type Survey} from './survey.js'
import {databaseOf, copyString, innermost, parentOf, type Tree, type DesiredFile} from './tree.js'

/** The changes that a restore has to make. Only topmost paths are listed: a directory stands for its contents. */
export interface Changes extends Survey {
  /** The existing paths that the restore moves aside. */
  readonly displaced: readonly ByteString[]
  /** The paths that the restore has to extract from the backup. */
  readonly incoming: readonly ByteString[]
  /** The existing paths whose owner or mode differs from the backup. */
  readonly adjusted: readonly ByteString[]
  /** The paths to extract with all their contents, if some contents of `incoming` must stay in the backup. */
  readonly extracted?: readonly ByteString[]
  /** The paths that come back as hard links. Their state is `same`, because they need no data from the backup. */
  readonly relinks: Relinks
  readonly warnings: readonly string[]
}

interface CompareOptions {
  /**
   * True to compare the contents of all files with the backup. If false, files of the same size and time count as
   * unchanged, so some changes may be missed.
   */
  readonly readsContents: boolean
  readonly onFile?: (file: LiveFile) => void
}

/** Finds the differences between the host and a backup. Fails with `refused` if a path cannot be replaced. */
export function compareWithHost(
  site: RestoreSite,
  tree: Tree,
  {onFile, readsContents}: CompareOptions,
): ResultAsync<Changes, Failure> {
  const groupOfInode = new Map<string, string>()
  const inodeOfGroup = new Map<string, string>()

  /** True if a file's hard links on the host match those in the backup, judging by the files visited so far. */
  function hasSameLinks({linkGroup}: DesiredFile, {inode, links, path}: LiveFile): boolean {
    const group = linkGroup ?? path
    if ((groupOfInode.get(inode) ?? group) !== group || (inodeOfGroup.get(group) ?? inode) !== inode) return false
    if (links > 1) groupOfInode.set(copyString(inode), copyString(group))
    if (linkGroup !== undefined) inodeOfGroup.set(linkGroup, copyString(inode))
    return true
  }

  function matches(wanted: DesiredFile, file: LiveFile): boolean {
    if (file.type === 'symlink' && !isSameTarget(wanted.content, file.target)) return false
    if (file.type === 'file' && (wanted.size !== file.size || wanted.content === undefined)) return false
    if (file.type !== 'file' && file.type !== 'symlink' && wanted.mode !== file.mode) return false
    // Replace a hard-linked file instead of changing its owner or mode, because its other names may be outside the
    // service.
    if (file.links > 1 && !hasOwnerAndMode(wanted, file)) return false
    return hasSameLinks(wanted, file)
  }

  return safeTry(async function* () {
    const touched = new Set<DesiredFile>()
    const adjusted: ByteString[] = []
    const found = yield* survey(site, tree, matches, (file) => {
      const wanted = tree.get(file.path)
      if (wanted?.mode !== undefined && !hasOwnerAndMode(wanted, file)) adjusted.push(copyString(file.path))
      if (wanted !== undefined && !readsContents && wanted.mtime !== file.mtime) touched.add(wanted)

      onFile?.(file)
    })
    yield* compareChecksums(site, tree, (wanted) => readsContents || touched.has(wanted))

    replaceDatabases(tree, found.extras)
    const lost = new Set<ByteString>()
    for (const [path, {state, type}] of tree) {
      if (state !== 'same' && type === 'file' && !found.boundaries.has(path)) lost.add(path)
    }

    // Without `readsContents`, the result is only an estimate, for which the size and time of a file are enough.
    const relinks = yield* findRelinks(site, tree, found, {lost, isVerified: true})
    replaceLinkGroups(tree, relinks)

    const incoming: ByteString[] = []
    const warnings: string[] = []
    for (const [path, wanted] of collecting(tree)) {
      if (wanted.state === 'same') continue
      if (wanted.type === 'file' && found.boundaries.has(path)) {
        warnings.push(`${toText(path)} was not restored, because it is a mount point`)
        if (readsContents) tree.delete(path)
      } else if ((tree.get(parentOf(path))?.state ?? 'same') === 'same') {
        incoming.push(path)
      }
    }

    const replaced = incoming.filter((path) => tree.get(path)!.state === 'different')
    yield* checkMovable(replaced, found)
    const changes = {...found, displaced: [...found.extras, ...replaced], incoming, adjusted, relinks, warnings}
    if (relinks.size === 0) return ok(changes)

    for (const path of relinks.keys()) tree.get(path)!.state = 'same'

    const arriving = new Set(incoming)
    return ok({...changes, extracted: wholePaths(tree).filter((path) => innermost(path, arriving) !== undefined)})
  })
}

/**
 * True if a symbolic link has the same target on the host as in the backup. restic before 0.17 corrupts targets that
 * are not UTF-8, so a target that differs only by this corruption counts as the same.
 */
function isSameTarget(stored: ByteString | undefined, present: ByteString): boolean {
  return stored === present || stored === encodeUtf8(decodeUtf8(present))
}

/**
 * A restore moves the files that it replaces aside. If one of them is an SQLite journal, this marks its database for
 * replacement too, so that the two stay together.
 */
function replaceDatabases(tree: Tree, extras: readonly ByteString[]): void {
  const journals = [...extras]
  for (const [path, {state}] of tree) if (state === 'different') journals.push(path)

  for (const journal of journals) {
    const database = tree.get(databaseOf(journal) ?? '')
    if (database?.type === 'file' && database.state === 'same') database.state = 'different'
  }
}

/**
 * If a hard-linked file has to be extracted, marks all of its links for restoring. Restoring just one of them would
 * break the link.
 */
function replaceLinkGroups(tree: Tree, relinks: Relinks): void {
  const changed = new Set<string | undefined>()
  for (const [path, {linkGroup, state}] of tree) {
    if (linkGroup !== undefined && state !== 'same' && !relinks.has(path)) changed.add(linkGroup)
  }

  for (const wanted of tree.values()) {
    if (wanted.state === 'same' && changed.has(wanted.linkGroup)) wanted.state = 'different'
  }
}
