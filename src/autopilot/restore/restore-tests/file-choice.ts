import {posix} from 'node:path'
import {compact} from '../../../domain/compact.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {isWithin} from '../../core/programs/paths.js'
import {absoluteName} from '../../core/programs/tar.js'
import type {FileEntry} from '../../core/state/catalog-records.js'

/** The most that a test writes besides the databases. */
const MAX_FILE_BYTES = 10 * 2 ** 30
/** The unit in which most filesystems allocate space. */
export const DISK_BLOCK_BYTES = 4096
/** An SQLite database may look damaged without these files. */
const SQLITE_SUFFIXES = ['-wal', '-journal']

/** The entries of a backup, by their paths. */
export type FileIndex = ReadonlyMap<string, FileEntry>

/** The most that a test may write. */
export interface Budget {
  readonly bytes: number
  readonly inodes: number
  /** Set if no application will be started, so that other files would be of no use. */
  readonly isForDatabasesOnly?: boolean
}

/** The parts of a backup that matter to a test. */
interface Layout {
  readonly sqliteFiles: readonly string[]
  /** The folders, volumes and mounts of the service. They may be nested. */
  readonly folders: readonly string[]
  /** The part of the budget that other files must leave for loading the dumps. */
  readonly loadBytes?: number
}

/** Indexes a file list. If backed-up paths overlap, tar lists a file twice, and the last entry with data counts. */
export function indexFiles(entries: readonly FileEntry[]): FileIndex {
  const index = new Map<string, FileEntry>()
  for (const entry of entries) {
    if (entry.type !== 'link' || !index.has(entry.path)) index.set(entry.path, entry)
  }

  return index
}

/**
 * Chooses the entries that a test writes if it cannot write all: the databases and the metadata folder, then whole
 * folders, smallest first, and then the files nearest to the top of the other folders, where applications keep their
 * settings. Returns undefined if the databases and the metadata folder alone exceed the budget.
 */
export function chooseFiles(index: FileIndex, layout: Layout, budget: Budget): ReadonlySet<FileEntry> | undefined {
  const entriesAt = (paths: readonly string[]) => compact(paths.map((path) => index.get(path)))
  const choice = new Choice(index, budget)
  const metadata = [...index.values()].filter(({path}) => isWithin(path, METADATA_FOLDER))
  if (!choice.add([...metadata, ...entriesAt(layout.sqliteFiles)])) return undefined
  if (budget.isForDatabasesOnly) return choice.entries

  // Even an empty folder gives a container its mount, with the right owner.
  choice.add(entriesAt(layout.folders).filter(({type}) => type === 'directory'))
  choice.freeBytes = Math.min(choice.freeBytes - (layout.loadBytes ?? 0), MAX_FILE_BYTES)

  const levels: (FileEntry[] | undefined)[] = []
  for (const folder of smallestFirst(index, layout.folders, choice.entries)) {
    if (choice.add(folder.entries)) continue

    for (const entry of folder.entries) {
      const depth = entry.path.slice(folder.path.length).split('/').length
      levels[depth] ??= []
      levels[depth].push(entry)
    }
  }

  for (const level of compact(levels)) {
    level.sort((a, b) => diskBytes(a) - diskBytes(b))
    for (const entry of level) choice.add([entry])
  }

  return choice.entries
}

interface Folder {
  readonly path: string
  readonly entries: FileEntry[]
  bytes: number
}

/** Groups the remaining entries by their innermost folder. Those outside all folders form a group of their own. */
function smallestFirst(index: FileIndex, paths: readonly string[], chosen: ReadonlySet<FileEntry>): Folder[] {
  const innermostFirst = [...new Set(paths)].sort((a, b) => b.length - a.length)
  const folders = innermostFirst.map((path): Folder => ({path, entries: [], bytes: 0}))
  const outside: Folder = {path: '', entries: [], bytes: 0}
  for (const entry of index.values()) {
    if (chosen.has(entry)) continue

    const folder = folders.find(({path}) => isWithin(entry.path, path)) ?? outside
    folder.entries.push(entry)
    folder.bytes += diskBytes(entry)
  }

  return [...folders, outside].sort((a, b) => a.bytes - b.bytes)
}

function diskBytes({sizeBytes = DISK_BLOCK_BYTES}: FileEntry): number {
  return Math.ceil(sizeBytes / DISK_BLOCK_BYTES) * DISK_BLOCK_BYTES
}

/** The entries chosen so far, and the rest of the budget. */
class Choice {
  readonly entries = new Set<FileEntry>()
  freeBytes: number

  constructor(
    private readonly index: FileIndex,
    private readonly budget: Budget,
  ) {
    this.freeBytes = budget.bytes
  }

  /** Adds all these entries and their dependencies. If they do not fit, adds none and returns false. */
  add(wanted: readonly FileEntry[]): boolean {
    const pending = [...wanted]
    const added = new Set<FileEntry>()
    let bytes = 0
    for (let entry = pending.pop(); entry !== undefined; entry = pending.pop()) {
      if (this.entries.has(entry) || added.has(entry)) continue

      added.add(entry)
      bytes += diskBytes(entry)
      if (bytes > this.freeBytes || this.entries.size + added.size > this.budget.inodes) return false

      pending.push(...this.dependenciesOf(entry))
    }

    for (const entry of added) this.entries.add(entry)

    this.freeBytes -= bytes
    return true
  }

  private dependenciesOf({link = '', path, type}: FileEntry): FileEntry[] {
    const paths = [posix.dirname(path), ...SQLITE_SUFFIXES.map((suffix) => path + suffix)]
    if (type === 'link') paths.push(absoluteName(link))
    return compact(paths.map((needed) => this.index.get(needed)))
  }
}
