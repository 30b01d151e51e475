/**
 * What a run has staged on one node or in the SDN. The API does not say who staged a change, so a later run recognizes its own
 * by the values. Resources are named by `keyOf`.
 */
export interface StagedRecord {
  /** The resources that the run changes. */
  readonly planned: readonly string[]
  /** For each resource, the fingerprint from before the run, followed by those that the run's writes produce. */
  readonly states: Readonly<Record<string, readonly string[]>>
  /** True if the last reload failed. The API then shows the new settings as applied, although they may not be in effect. */
  readonly reloadFailed?: boolean | undefined
}

/** The records of one cluster, by node or SDN. A `Map` will do within one process. */
export interface StagedRecords {
  get(area: string): StagedRecord | undefined
  set(area: string, record: StagedRecord | undefined): void
}

/** The fingerprints of the resources that exist. */
export type Fingerprints = ReadonlyMap<string, string>

/** The fingerprint of a resource that does not exist. */
export const ABSENT = ''
/** Accepts every state of a resource that the server changes as a side effect. */
export const ANY = '*'

/** A record for a run that has not written anything yet. */
export function emptyRecord(now: Fingerprints): StagedRecord {
  return {planned: [], states: Object.fromEntries([...now].map(([key, fingerprint]) => [key, [fingerprint]]))}
}

export function withState(record: StagedRecord, key: string, fingerprint: string): StagedRecord {
  const {states} = record
  return {...record, states: {...states, [key]: [...(states[key] ?? [ABSENT]), fingerprint]}}
}

/** True if every resource is in a state that the run either found or wrote. */
export function explains({states}: StagedRecord, now: Fingerprints): boolean {
  return [...now.keys(), ...Object.keys(states)].every((key) =>
    (states[key] ?? [ABSENT]).some((state) => state === ANY || state === (now.get(key) ?? ABSENT)),
  )
}

/** True if a write of the run is still visible. Otherwise someone has reverted it, and the record is stale. */
export function hasTrace({planned, states}: StagedRecord, now: Fingerprints): boolean {
  return planned.some((key) => (now.get(key) ?? ABSENT) !== (states[key]?.[0] ?? ABSENT))
}
