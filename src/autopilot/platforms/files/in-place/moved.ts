/** Recognizes missing files that were only moved. Putting them back would double them, as with a mail that was read. */

import {baseNameOf, skipTest} from '../../../backup/changes/paths.js'
import {isWithin} from '../../../core/programs/paths.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {excludedBy} from './exclusions.js'
import type {LiveFile, RestoreSite} from './survey.js'
import {copyString, parentOf, upwardsFrom, type DesiredFile, type Tree} from './tree.js'

/**
 * The folders in which desktops, NAS systems, mail servers, Nextcloud and Syncthing keep deleted files. Mail programs
 * translate the name.
 */
const TRASH =
  /trash|recycle|deleted|^\.stversions$|papierkorb|gel(?:ö|&APY-)scht|corbeille|papelera|cestino|prullenbak|lixeira|^\.bin$/i
/** The end of a file name in a Maildir, which changes when the mail is read. */
const MAILDIR_FLAGS = /:2,[A-Za-z]*$/

/** Collects the files at new paths on a host, and matches them with the missing files of a backup. */
export class MovedFiles {
  /** How many files at new paths have each name, size and time. */
  private readonly arrivals = new Map<string, number>()
  private readonly isExcluded: (path: ByteString) => boolean
  private readonly isScratch: (path: string) => boolean

  constructor(
    private readonly site: RestoreSite,
    private readonly tree: Tree,
    volatile: readonly string[],
  ) {
    this.isExcluded = excludedBy(site.exclude, site.roots)
    const roots = site.roots.map(({path}) => toText(path))
    this.isScratch = skipTest(volatile, roots, undefined)
  }

  add(file: LiveFile): void {
    const {path, type} = file
    if (type !== 'file' || this.tree.has(path) || this.isExcluded(path) || this.isDiscarded(path)) return

    const version = copyString(versionOf(path, file))
    this.arrivals.set(version, (this.arrivals.get(version) ?? 0) + 1)
  }

  /** Returns the missing files that have moved. Each file at a new path stands for one of them. */
  claim(): Set<ByteString> {
    const moved = new Set<ByteString>()
    for (const [path, file] of this.arrivals.size === 0 ? [] : this.tree) {
      if (file.state !== 'missing' || file.type !== 'file') continue

      const version = versionOf(path, file)
      const count = this.arrivals.get(version) ?? 0
      if (count === 0) continue

      this.arrivals.set(version, count - 1)
      moved.add(path)
    }

    return moved
  }

  private isDiscarded(path: ByteString): boolean {
    // The folders of the service, and those above them, may have any name.
    const root = this.site.roots.find((candidate) => isWithin(path, candidate.path))?.path ?? ''
    const folders = parentOf(path).slice(root.length).split('/')
    return folders.some((name) => TRASH.test(name)) || this.isScratch(toText(path))
  }
}

/**
 * Returns the moved files, and the rest of each missing folder whose files have all moved. Its empty subfolders and
 * links would bring the old folder back.
 */
export function withMovedFolders(moved: ReadonlySet<ByteString>, tree: Tree): ReadonlySet<ByteString> {
  if (moved.size === 0) return moved

  const missingAround = (path: ByteString): ByteString[] =>
    [...upwardsFrom(parentOf(path))].filter((folder) => tree.get(folder)?.state === 'missing')
  const folders = new Set([...moved].flatMap((path) => missingAround(path)))
  for (const [path, {state, type}] of tree) {
    if (state !== 'missing' || type !== 'file' || moved.has(path)) continue

    for (const folder of missingAround(path)) folders.delete(folder)
  }

  const all = new Set(moved)
  for (const [path, {state}] of folders.size === 0 ? [] : tree) {
    if (state === 'missing' && missingAround(path).some((folder) => folders.has(folder))) all.add(path)
  }

  return all
}

function versionOf(path: ByteString, {mtime, size}: Pick<DesiredFile, 'mtime' | 'size'>): string {
  return `${size} ${Math.floor(Number(mtime))} ${baseNameOf(path).replace(MAILDIR_FLAGS, '')}`
}
