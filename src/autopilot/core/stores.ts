/**
 * A store is a folder whose files are consistent only together, and which its application tidies up by itself. For
 * example, Git deletes a loose ref when it packs it. If that file came back alone, it would rewind the branch.
 */

export interface StoreKind {
  /** Names a store of this kind, as in `the Git directory /srv/notes/.git`. */
  readonly title: string
  /**
   * Two shell patterns, relative to the store's folder, so that one stray file is not enough. The first is a file. The
   * second ends with a slash if it is a directory.
   */
  readonly signs: readonly [string, string]
  /** Set if the store describes no files outside of it, so that it need not be as old as they are. */
  readonly standsAlone?: true
  /** Set if the store never rewrites its data in place, so that it may be read while it changes. */
  readonly toleratesChanges?: true
  /** A subfolder whose files are large even in an empty store. */
  readonly preallocated?: string
}

export const STORE_KINDS: readonly StoreKind[] = [
  {title: 'Git directory', signs: ['HEAD', 'refs/'], standsAlone: true, toleratesChanges: true},
  {title: 'Prometheus database', signs: ['queries.active', 'wal/']},
  {title: 'InfluxDB database', signs: ['meta/meta.db', 'data/']},
  {title: 'InfluxDB database', signs: ['influxd.bolt', 'engine/']},
  {title: 'LevelDB or RocksDB database', signs: ['CURRENT', 'MANIFEST-[0-9]*']},
  {title: 'MongoDB database', signs: ['WiredTiger', 'WiredTiger.turtle'], preallocated: 'journal/'},
  {title: 'Redis database', signs: ['*.aof.manifest', '*.aof']},
  {title: 'etcd database', signs: ['member/snap/db', 'member/wal/'], preallocated: 'member/wal/'},
  {title: 'Bleve index', signs: ['index_meta.json', 'store/']},
  {title: 'Lucene index', signs: ['write.lock', 'segments_*']},
]

/** A store that has kept less than this fraction of its bytes was not just tidied up. */
const MIN_KEPT_SHARE = 0.25
/** Matches the configuration that people keep beside the files of a store, as InfluxDB's `influxdb.conf`. */
const CONFIG_FILE = /^[^/]*\.(?:conf|env|toml|ya?ml)$/

/** The stores among some files, by their folders. No store contains another. */
export type Stores = ReadonlyMap<string, StoreKind>

interface Entry {
  readonly path: string
  readonly type: string
}

/**
 * Finds the stores in a file list.
 * @param entries absolute paths. They are read twice, so this must not be a generator.
 */
export function findStores(entries: Iterable<Entry>): Stores {
  const kinds = STORE_KINDS.map((kind) => ({
    kind,
    first: new RegExp(`/${sourceOf(kind.signs[0])}$`),
    second: new RegExp(`^${sourceOf(kind.signs[1])}${kind.signs[1].endsWith('/') ? '' : '$'}`),
  }))
  const anyFirst = new RegExp(kinds.map(({first}) => first.source).join('|'))

  const candidates = new Map<string, typeof kinds>()
  for (const {path, type} of entries) {
    if (type === 'directory' || !anyFirst.test(path)) continue

    const match = kinds.find(({first}) => first.test(path))!
    const folder = path.replace(match.first, '')
    candidates.set(folder, [...(candidates.get(folder) ?? []), match])
  }

  const stores = new Map<string, StoreKind>()
  for (const {path, type} of candidates.size === 0 ? [] : entries) {
    for (const folder of foldersAround(path)) {
      const name = path.slice(folder.length + 1) + (type === 'directory' ? '/' : '')
      const match = candidates.get(folder)?.find(({second}) => second.test(name))
      if (match !== undefined) stores.set(folder, match.kind)
    }
  }

  return new Map([...stores].filter(([folder]) => storeOf(folder, stores) === undefined))
}

/** Returns the folder of the outermost store that a path is a part of. A store is not a part of itself. */
export function storeOf(path: string, stores: Pick<Stores, 'has' | 'size'>): string | undefined {
  if (stores.size === 0) return undefined

  const folder = foldersAround(path).find((candidate) => stores.has(candidate))
  return folder === undefined || CONFIG_FILE.test(path.slice(folder.length + 1)) ? undefined : folder
}

/** The folder in which a browser keeps its profiles. */
const BROWSER = /^.*?\/(?:google-chrome[\w-]*|chromium|BraveSoftware|microsoft-edge[\w-]*|vivaldi|\.mozilla)(?=\/)/
/** The parent of the stores that every profile of Chromium has, also in an Electron application. */
const PROFILE = /^.+?(?=\/(?:Local Storage|Session Storage|IndexedDB|Service Worker|Sync Data)(?:\/|$))/

/** Returns the folder of the browser profile that a store belongs to, if any. */
export function browserProfileOf(store: string): string | undefined {
  return (BROWSER.exec(store) ?? PROFILE.exec(store))?.[0]
}

/** Adds up the bytes of the files in some stores. */
export class StoreSizes {
  private readonly sizes = new Map<string, {total: number; withoutPreallocated: number}>()

  constructor(readonly stores: Stores) {}

  /** Counts a file, and returns the folder of its store, if it is in one. */
  add(path: string, bytes: number): string | undefined {
    const folder = storeOf(path, this.stores)
    if (folder === undefined) return undefined

    const {preallocated} = this.stores.get(folder)!
    const size = this.sizes.get(folder) ?? {total: 0, withoutPreallocated: 0}
    size.total += bytes
    if (preallocated === undefined || !path.startsWith(`${folder}/${preallocated}`)) size.withoutPreallocated += bytes

    this.sizes.set(folder, size)
    return folder
  }

  /** True if a store has files here and in `earlier`, and has kept enough of its bytes to have only tidied up. */
  hasKeptEnough(folder: string, earlier: StoreSizes): boolean {
    const [was, is] = [earlier.sizes.get(folder), this.sizes.get(folder)]
    if (was === undefined || is === undefined) return false
    return is.total >= was.total * MIN_KEPT_SHARE && is.withoutPreallocated >= was.withoutPreallocated * MIN_KEPT_SHARE
  }
}

/** Returns the parent folders of an absolute path, from the outermost inwards and without `/`. */
function foldersAround(path: string): string[] {
  const folders: string[] = []
  for (let end = path.indexOf('/', 1); end !== -1; end = path.indexOf('/', end + 1)) folders.push(path.slice(0, end))
  return folders
}

function sourceOf(pattern: string): string {
  return pattern.replaceAll('.', String.raw`\.`).replaceAll('*', '[^/]*')
}
