import type {Backup} from '../../../domain/backup/backup.js'
import type {SavedConfig} from '../../../domain/backup/saved-config.js'
import type {SavedConfigs} from '../../../services/audit/guest-facts.js'
import {StoredValue, type ValueStore} from '../../core/state/stored-value.js'

interface Entry {
  /** In ms since 1970. */
  readonly readAt: number
  /** With its secrets masked. */
  readonly values: SavedConfig['values']
}

const ENTRIES = new StoredValue<Readonly<Record<string, Entry>>>('saved-configs')

const keyOf = ({node, shared, sizeBytes, time, volume}: Backup): string =>
  JSON.stringify([shared ? '' : node, volume, time, sizeBytes])

/** Keeps the saved configurations between audits. Reading one also shows that its archive opens, so they expire. */
export class StoredConfigs implements SavedConfigs {
  readonly #earlier: ReadonlyMap<string, Entry>
  readonly #used = new Map<string, Entry>()

  /** @param freshSince entries from before this time are read again */
  constructor(
    private readonly state: ValueStore,
    private readonly now: number,
    freshSince: number,
  ) {
    const entries = Object.entries(ENTRIES.get(state, '') ?? {})
    this.#earlier = new Map(entries.filter(([, {readAt}]) => readAt > freshSince && readAt <= now))
  }

  get(backup: Backup): Entry['values'] | undefined {
    const entry = this.#earlier.get(keyOf(backup))
    if (entry !== undefined) this.#used.set(keyOf(backup), entry)
    return entry?.values
  }

  set(backup: Backup, values: Entry['values']): void {
    this.#used.set(keyOf(backup), {readAt: this.now, values})
  }

  /** Keeps what this audit has used. Returns when the oldest of that was read. */
  save(): number {
    ENTRIES.set(this.state, '', Object.fromEntries(this.#used))
    return [...this.#used.values()].reduce((oldest, {readAt}) => Math.min(oldest, readAt), this.now)
  }
}
