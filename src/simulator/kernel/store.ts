import {applyChange, type Change, type Journal, type Loaded, openJournal, type Snapshot} from './journal.js'
import type {State} from './state.js'

/** Size at which the journal is merged into a new snapshot. */
const COMPACT_BYTES = 16 * 1024 * 1024

/**
 * Records by key. Records are plain JSON and immutable: use `put` to replace one. Changes are written to disk before the reply to
 * the request is sent (`Store.flush`).
 */
interface Collection<T> {
  readonly size: number
  /** Increases with every change, so that caches can detect changes. */
  readonly version: number
  get(key: number | string): T | undefined
  has(key: number | string): boolean
  put(key: number | string, record: T): void
  delete(key: number | string): boolean
  /** Replaces some fields of a record; fields that are set to undefined are removed. Throws for an unknown key. */
  update(key: number | string, changes: {readonly [K in keyof T]?: T[K] | undefined}): T
  entries(): IterableIterator<[string, T]>
  keys(): IterableIterator<string>
  values(): IterableIterator<T>
}

/** Collections of lists that can be extended, e.g. the lines of a log. */
type Lists = {[K in keyof State as State[K] extends readonly unknown[] ? K : never]: State[K]}

/** `before` is absent for a new record, `after` for a deleted one. */
type ChangeListener<T> = (key: string, before: T | undefined, after: T | undefined) => void

class MemoryCollection<T> implements Collection<T> {
  version = 0

  constructor(
    private readonly records: Map<string, T>,
    private readonly changed: (key: string) => void,
  ) {}

  /** Called before each change. */
  listener: ChangeListener<T> | undefined

  get size(): number {
    return this.records.size
  }

  get(key: number | string): T | undefined {
    return this.records.get(String(key))
  }

  has(key: number | string): boolean {
    return this.records.has(String(key))
  }

  put(key: number | string, record: T): void {
    const id = String(key)
    this.listener?.(id, this.records.get(id), record)
    this.records.set(id, record)
    this.version++
    this.changed(id)
  }

  delete(key: number | string): boolean {
    const id = String(key)
    this.listener?.(id, this.records.get(id), undefined)
    const existed = this.records.delete(id)
    if (existed) {
      this.version++
      this.changed(id)
    }

    return existed
  }

  update(key: number | string, changes: {readonly [K in keyof T]?: T[K] | undefined}): T {
    const old = this.records.get(String(key))
    if (old === undefined) throw new Error(`no record '${key}' to update`)

    const record = {...old} as Record<string, unknown>
    for (const [name, value] of Object.entries(changes)) {
      if (value === undefined) delete record[name]
      else record[name] = value
    }

    this.put(key, record as T)
    return record as T
  }

  entries(): IterableIterator<[string, T]> {
    return this.records.entries()
  }

  keys(): IterableIterator<string> {
    return this.records.keys()
  }

  values(): IterableIterator<T> {
    return this.records.values()
  }
}

/**
 * The complete state of a simulator. Without a directory it is only in memory. Otherwise, all changes of a turn are written as
 * one line of the journal before the caller continues, so they survive a crash.
 */
export class Store {
  /** The last virtual time on disk, in epoch milliseconds. */
  readonly loadedTime: number
  /** True if the directory already contained a state. */
  readonly resumed: boolean
  /** Increases with every change of a record, but not when a list is extended. */
  version = 0
  private readonly maps = new Map<string, Map<string, unknown>>()
  private readonly collections = new Map<string, MemoryCollection<unknown>>()
  private readonly dirty = new Map<string, Set<string>>()
  private readonly appended = new Map<string, Map<string, unknown[]>>()
  private readonly journal: Journal | undefined
  private scheduled = false
  private closed = false

  constructor(
    directory?: string,
    private readonly nowMs: () => number = Date.now,
  ) {
    let loaded: Loaded | undefined
    if (directory !== undefined) ({journal: this.journal, loaded} = openJournal(directory))

    for (const [name, entries] of Object.entries(loaded?.snapshot ?? {})) this.maps.set(name, new Map(entries))

    for (const batch of loaded?.batches ?? []) for (const change of batch.w) applyChange(this.maps, change)

    this.loadedTime = loaded?.time ?? 0
    this.resumed = this.maps.size > 0
  }

  /** The collection of that name. */
  of<K extends keyof State & string>(name: K): Collection<State[K]> {
    let collection = this.collections.get(name)
    if (!collection) {
      let map = this.maps.get(name)
      if (!map) this.maps.set(name, (map = new Map()))

      collection = new MemoryCollection(map, (key) => this.mark(name, key))
      this.collections.set(name, collection)
    }

    return collection as unknown as Collection<State[K]>
  }

  /** Calls `listen` before each change of a collection. */
  beforeChange<K extends keyof State & string>(name: K, listen: ChangeListener<State[K]>): void {
    this.of(name)
    this.collections.get(name)!.listener = listen as ChangeListener<unknown>
  }

  /** Appends items to a list. This is faster than replacing the list, and the only way to change such lists. */
  append<K extends keyof Lists & string>(
    name: K,
    key: string,
    ...items: Lists[K] extends readonly (infer I)[] ? I[] : never
  ): void {
    this.of(name)
    applyChange(this.maps, [name, key, items, 1])
    if (!this.journal) return

    let lists = this.appended.get(name)
    if (!lists) this.appended.set(name, (lists = new Map()))

    const list = lists.get(key)
    if (list) list.push(...items)
    else lists.set(key, [...items])

    this.schedule()
  }

  /** Writes all changes since the last flush. Call it before sending a reply; otherwise it happens at the end of the turn. */
  flush(): void {
    if (!this.journal || this.closed || (this.dirty.size === 0 && this.appended.size === 0)) return

    const changes: Change[] = []
    for (const [name, keys] of this.dirty) {
      const map = this.maps.get(name)
      for (const key of keys) changes.push([name, key, map?.get(key) ?? null])
    }

    for (const [name, lists] of this.appended) {
      for (const [key, items] of lists) if (!this.dirty.get(name)?.has(key)) changes.push([name, key, items, 1])
    }

    this.dirty.clear()
    this.appended.clear()
    this.journal.append({t: this.nowMs(), w: changes})
    if (this.journal.bytes > COMPACT_BYTES) this.compact()
  }

  /** Merges the journal into a new snapshot. */
  compact(): void {
    this.flush()
    this.journal?.compact(this.snapshot(), this.nowMs())
  }

  /** Deletes all records; the versions continue to increase. */
  clear(): void {
    for (const name of this.maps.keys()) {
      const collection = this.of(name as keyof State & string)
      for (const [key] of [...collection.entries()]) collection.delete(key)
    }
  }

  close(): void {
    if (this.closed) return

    this.compact()
    this.closed = true
    this.journal?.close()
  }

  private snapshot(): Snapshot {
    return Object.fromEntries([...this.maps].filter(([, map]) => map.size > 0).map(([name, map]) => [name, [...map]]))
  }

  private mark(name: string, key: string): void {
    this.version++
    if (!this.journal) return

    let keys = this.dirty.get(name)
    if (!keys) this.dirty.set(name, (keys = new Set()))

    keys.add(key)
    this.schedule()
  }

  private schedule(): void {
    if (this.scheduled) return

    this.scheduled = true
    setImmediate(() => {
      this.scheduled = false
      this.flush()
    })
  }
}
