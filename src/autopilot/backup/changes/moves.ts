import type {Component} from '../../core/settings/component.js'
import type {DatabaseSummary} from '../../core/settings/database.js'
import type {Hold, Receipt} from '../../core/state/catalog-records.js'
import type {InspectionContext} from './context.js'
import {baseNameOf, withoutNumbers} from './paths.js'

/** A reloaded database needs this fraction of its rows. The rest allows for expired sessions and the like. */
export const COMPLETE_SHARE = 0.95

type Backups = Pick<InspectionContext, 'components' | 'earlier'>
type Totals = Pick<DatabaseSummary, 'filledTables' | 'rows'>
type Counted = Component & {readonly database: {readonly rows: number}}

/** True if each database of `before` has as many non-empty tables in `now`, and at least 95% of its rows. */
export function isComplete(before: DatabaseSummary, now: DatabaseSummary): boolean {
  const filledBefore = before.databases?.filter(({rows}) => rows > 0) ?? []
  const filledNow = now.databases?.filter(({rows}) => rows > 0) ?? []
  // A server's only database may have been loaded under another name.
  if (filledBefore.length <= 1 && filledNow.length <= 1) return hasRowsOf(before, now)
  return filledBefore.every((was) => filledNow.some((is) => is.name === was.name && hasRowsOf(was, is)))
}

function hasRowsOf(before: Totals, {filledTables = 0, rows = 0}: Totals): boolean {
  return filledTables >= (before.filledTables ?? 0) && rows >= (before.rows ?? 0) * COMPLETE_SHARE
}

/**
 * Returns a database that is gone, and the one that has about as many rows. Undefined if there is none. The counts do
 * not prove that the rows are the same.
 * @param hold the backup with the rows to look for. If the server was stopped then, an earlier count is used.
 */
export function succession(name: string, hold: Hold, backups: Backups): {old: Counted; successor: Counted} | undefined {
  const reference = lastCounted(name, hold, backups)
  const {components} = backups
  const gone = countedIn(reference?.components).filter((old) => !components.some((other) => other.name === old.name))
  // Each database stands in for only one, so that it cannot hide the loss of a second one.
  const unclaimed = new Set(countedIn(components))
  for (const old of gone.toReversed()) {
    const successor = [...unclaimed].find((candidate) => isSuccessor(candidate, old, reference!, backups))
    if (old.name === name) return successor && {old, successor}
    if (successor !== undefined) unclaimed.delete(successor)
  }

  return undefined
}

/** True if a server is stopped, and only empty or incomplete ones have appeared since an earlier backup. */
export function isLeftBehind({database, name}: Component, since: Receipt, backups: Backups): boolean {
  if (database?.method !== 'files' || database.engine === 'sqlite') return false

  const old = countedIn(lastCounted(name, since, backups)?.components).find((other) => other.name === name)
  if (old === undefined) return false

  const added = countedIn(backups.components).filter((other) => !has(since, other) && mayReplace(other, old, backups))
  return added.length > 0 && !added.some((other) => isComplete(old.database, other.database))
}

/** True if a database has the engine of an old one and was added after it, so it may be meant to replace it. */
export function mayReplace(candidate: Component, old: Component, {earlier}: Backups): boolean {
  if (old.database === undefined || candidate.database?.engine !== old.database.engine) return false
  // Applications keep many unrelated SQLite files, and dated copies of them.
  if (old.database.engine === 'sqlite' && old.mayBeEmpty) {
    const isSeries = withoutNumbers(candidate.name) === withoutNumbers(old.name)
    if (isSeries || baseNameOf(candidate.name) !== baseNameOf(old.name)) return false
  }

  return earlier.some((backup) => has(backup, old) && !has(backup, candidate))
}

function isSuccessor(candidate: Counted, old: Counted, reference: Receipt, backups: Backups): boolean {
  if (candidate.problem !== undefined || !mayReplace(candidate, old, backups)) return false
  if (!isComplete(old.database, candidate.database)) return false
  if (!has(reference, candidate)) return old.database.engine !== 'sqlite' || candidate.mayBeEmpty === old.mayBeEmpty
  // Two servers may run side by side during an upgrade. But a neighbor that is merely larger proves nothing.
  return old.database.engine !== 'sqlite' && layoutOf(candidate) === layoutOf(old)
}

function layoutOf({database: {databases = []}}: Counted): string {
  const filled = databases.filter(({rows}) => rows > 0)
  return JSON.stringify(filled.map(({filledTables, name}) => `${name} ${filledTables}`).sort())
}

function lastCounted(name: string, hold: Hold, {earlier}: Backups): Receipt | undefined {
  return earlier
    .filter(({time}) => time <= hold.time)
    .find(({components}) => countedIn(components).some((component) => component.name === name))
}

/** Returns the databases whose rows were counted, smallest first. */
function countedIn(components: readonly Component[] = []): Counted[] {
  const counted = components.filter((component): component is Counted => component.database?.rows !== undefined)
  return counted.sort((a, b) => a.database.rows - b.database.rows)
}

function has({components = []}: Receipt, {name}: Component): boolean {
  return components.some((component) => component.name === name)
}
