import type {Document, ResourceId} from '../resource/resource.js'
import type {Settings} from '../resource/settings.js'

/** What one command did to one resource. */
export interface RecordedChange extends ResourceId {
  /** Kind and name when the command ended, e.g. `vm web (120)`. */
  readonly title: string
  readonly identity: Document
  /** Absent if the resource did not exist. */
  readonly before?: Settings
  /** Absent if the resource was deleted, or if the result was not read. */
  readonly after?: Settings
  /** `unconfirmed`: the command never learned its result. `unreadable`: the earlier state is unknown. */
  readonly state: 'confirmed' | 'unconfirmed' | 'unreadable'
  /** Names of the secrets that were replaced or removed. Their values are never recorded. */
  readonly secrets?: readonly string[]
  /** True if the disks were overwritten, by a rollback or a restore. */
  readonly replacedData?: boolean
}

/** The configuration changes of one command. */
export interface HistoryRecord {
  readonly id: number
  /** ISO 8601. */
  readonly startedAt: string
  /** The command without its arguments, which can contain secrets: `vm set`. */
  readonly command: string
  /** The endpoints of the context, which identify the cluster. */
  readonly endpoints: readonly string[]
  readonly changes: readonly RecordedChange[]
  /** ID of the record that this command reverted. */
  readonly undoOf?: number
  /** When the changes were reverted, ISO 8601. */
  readonly undoneAt?: string
}

/** Returns the keys whose values differ. */
export function changedKeys(before: Settings = {}, after: Settings = {}): string[] {
  const [earlier, later] = [new Map(Object.entries(before)), new Map(Object.entries(after))]
  const keys = new Set([...earlier.keys(), ...later.keys()])
  return [...keys].filter((key) => JSON.stringify(earlier.get(key)) !== JSON.stringify(later.get(key)))
}

/**
 * Returns the record that `undo` reverts by default. Records of earlier undos are skipped, so repeating `undo` goes
 * further back.
 */
export function latestUndoable(newestFirst: readonly HistoryRecord[]): HistoryRecord | undefined {
  return newestFirst.find(({undoneAt, undoOf}) => undoneAt === undefined && undoOf === undefined)
}

/** The records about a resource, reduced to its changes. A guest is also found in the records from before it was renamed. */
export function recordsAbout(records: readonly HistoryRecord[], name: string): HistoryRecord[] {
  // The firewall of a guest or node counts as a part of it.
  const ownerId = ({id}: RecordedChange) => id.replace(/^(guest|node)\//, '')
  const named = records.flatMap(({changes}) => changes).filter(({identity}) => identity['name'] === name)
  const ids = new Set([name, ...named.map(ownerId)])
  return records
    .map((record) => ({...record, changes: record.changes.filter((change) => ids.has(ownerId(change)))}))
    .filter(({changes}) => changes.length > 0)
}
