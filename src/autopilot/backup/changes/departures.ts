import {isWithin} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import type {Hold} from '../../core/state/catalog-records.js'
import type {InspectionContext} from './context.js'
import {mayReplace, movedTo} from './moves.js'
import {isWithinAny} from './paths.js'
import {isStoredIn} from './rows.js'
import {quotedPath} from './wording.js'

/**
 * Explains why a path or database has left the service on purpose, as in `was moved to …`. Undefined if nothing shows
 * that this was intended.
 * @param hold the last backup that contains it
 */
export function departureOf(name: string, hold: Hold, context: InspectionContext): string | undefined {
  const {comparisonWith, components, earlier, retired} = context
  const successor = movedTo(name, hold, context)
  if (successor !== undefined) return `was moved to ${quotedPath(successor)}`

  const before = earlier.find(({run}) => run === hold.run)?.components ?? []
  const databases = before.filter((old) => old.database && (old.name === name || isStoredIn(old, [name])))
  const moved = databases.filter((old) => movedTo(old.name, hold, context) !== undefined)
  const unmoved = databases.filter((old) => !moved.includes(old))
  const hasIncompleteSuccessor = unmoved.some((old) => components.some((other) => mayReplace(other, old, context)))
  if (hasIncompleteSuccessor) return undefined
  if (isStoredIn(before.find((old) => old.name === name) ?? {name}, retired))
    return 'was removed with its Compose service, and is no longer backed up'

  if (moved.length === 0 || unmoved.length > 0) return undefined
  const movedPaths = moved.flatMap((old) => old.paths ?? old.name)
  const losses = comparisonWith(hold)?.losses.filter(({file}) => isWithin(file.path, name))
  const hasLostNothingElse = losses?.every(({file}) => isWithinAny(file.path, movedPaths)) === true
  return hasLostNothingElse ? 'is no longer backed up, because its database was moved' : undefined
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
