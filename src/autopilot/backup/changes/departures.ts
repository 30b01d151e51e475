import {counted} from '../../../domain/text/lines.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import type {Hold} from '../../core/state/catalog-records.js'
import type {InspectionContext} from './context.js'
import {mayReplace, succession} from './moves.js'
import {isWithinAny} from './paths.js'
import {isStoredIn} from './rows.js'
import {quotedPath} from './wording.js'

/**
 * Explains why it is no problem that a path or database has left the service, as in `was removed with …`. Undefined if
 * it is a problem.
 * @param hold the last backup that contains it
 */
export function departureOf(name: string, hold: Hold, context: InspectionContext): string | undefined {
  const {comparisonWith, components, earlier, retired} = context
  const replacement = replacementOf(name, hold, context)
  if (replacement !== undefined) return replacement

  const before = earlier.find(({run}) => run === hold.run)?.components ?? []
  const databases = before.filter((old) => old.database && (old.name === name || isStoredIn(old, [name])))
  const lost = databases.filter((old) => succession(old.name, hold, context) === undefined)
  const hasIncompleteSuccessor = lost.some((old) => components.some((other) => mayReplace(other, old, context)))
  if (hasIncompleteSuccessor) return undefined
  if (isStoredIn(before.find((old) => old.name === name) ?? {name}, retired)) {
    return 'was removed with its Compose service, and is no longer backed up'
  }

  if (databases[0] === undefined || lost.length > 0) return undefined

  const databasePaths = databases.flatMap((old) => old.paths ?? old.name)
  const losses = comparisonWith(hold)?.losses.filter(({file}) => isWithin(file.path, name))
  const hasLostNothingElse = losses?.every(({file}) => isWithinAny(file.path, databasePaths)) === true
  return hasLostNothingElse ? replacementOf(databases[0].name, hold, context) : undefined
}

/** Gives both row counts, because a fresh installation can have almost as many rows as a used one. */
function replacementOf(name: string, hold: Hold, context: InspectionContext): string | undefined {
  const found = succession(name, hold, context)
  if (found === undefined) return undefined

  const {old, successor} = found
  const counts = `It had ${counted(old.database.rows, 'row')}, and ${quotedPath(successor.name)} has ${successor.database.rows}`
  return `is no longer backed up. ${counts}. Check that your data is there`
}

/**
 * Returns the paths and databases that have left the service on purpose since the previous backup. That includes a
 * deleted bind mount inside the project folder, which is no component of its own.
 */
export function newDepartures(context: InspectionContext): string[] {
  const {comparisonWith, components, files, previous, retired} = context
  if (previous === undefined || files === undefined) return []

  const before = (previous.components ?? []).filter((old) => old.leftOut === undefined && old.files !== 0)
  const losses = comparisonWith(previous)?.losses
  const deleted = retired.filter((path) => losses?.some(({file}) => isWithin(file.path, path)))
  const departed = [...new Set([...before.map(({name}) => name), ...deleted])]
    .filter((name) => !components.some((component) => component.name === name && component.leftOut === undefined))
    .filter((name) => departureOf(name, previous, context) !== undefined)
    .filter((name) => files.filter(({path, type}) => type !== 'directory' && isWithin(path, name)).length === 0)
  return departed.filter((name) => !departed.some((other) => other !== name && isWithin(name, other)))
}

/** Leaves out the old volumes that still exist on the host after an intended change. They are no gap in the backup. */
export function withoutDeparted(context: InspectionContext): Component[] {
  return context.components.filter(({leftOut, name}) => {
    if (leftOut === undefined) return true

    const last = context.earlier.find(({components = []}) =>
      components.some((old) => old.name === name && old.leftOut === undefined),
    )
    return last === undefined || departureOf(name, last, context) === undefined
  })
}
