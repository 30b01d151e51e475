/** The components of a backup that a restore skips, because the service's folders no longer contain them. */

import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, failure, type Failure} from '../../../../domain/failure.js'
import {homelab, joinProse, prose, sentences, type Prose} from '../../../../domain/text/advice.js'
import {shortBackupId} from '../../../backup/catalog/selection.js'
import {METADATA_FOLDER} from '../../../core/drivers/metadata.js'
import type {RestoreRequest} from '../../../core/drivers/restorer.js'
import {isWithin, outermost, overlaps} from '../../../core/programs/paths.js'
import type {Component} from '../../../core/settings/component.js'
import {redirectedRoots} from '../redirected-roots.js'
import type {Context} from './steps.js'

export type Request = Pick<RestoreRequest, 'backup' | 'missing' | 'part' | 'selection'>

/** Paths in the backup. */
interface Scope {
  /** The paths that the restore may write to. */
  readonly allowed: readonly string[]
  /** The paths that the restore skips on purpose. */
  readonly kept: readonly string[]
}

export interface Skipped {
  /** Paths in the backup. An allowed folder inside one of them is still restored. */
  readonly paths: readonly string[]
  /** A sentence for each of these paths that the request includes. */
  readonly problems: readonly Prose[]
  /** The failure for a restore that finds nothing else to write. Set if there are problems. */
  readonly refusal?: Failure
}

export function isIncluded({leftOut}: Component): boolean {
  return leftOut === undefined
}

/** Returns the paths that components have on the host, as the backup recorded them. */
export function recordedPaths(components: readonly Component[]): string[] {
  const paths = components.flatMap(({name, paths: own = []}) => [name, ...own])
  return paths.filter((path) => path.startsWith('/') && !isWithin(path, METADATA_FOLDER))
}

/**
 * Finds the paths that a restore skips: those that have left the service, and those that a container may have chosen.
 * It does not read the backup, so a preview gets the same answer. Fails with `refused` if everything is skipped, or if
 * a database would go back in time without a folder that has left. Also fails like `redirectedRoots`.
 */
export function findSkipped(context: Context, request: Request, scope: Scope): ResultAsync<Skipped, Failure> {
  const {autopilot, files} = context
  const included = (request.backup.components ?? []).filter((component) => isIncluded(component))
  const handled = [...scope.allowed, ...scope.kept, METADATA_FOLDER]
  const isHandled = (path: string): boolean => handled.some((folder) => isWithin(path, folder))
  const selected = request.missing ?? [request.part?.path ?? '/']
  const isWanted = (path: string): boolean =>
    selected.some((chosen) => isWithin(path, chosen) || (isWithin(chosen, path) && !isHandled(chosen)))
  // A VM cannot run without one of its disks, and Docker's own steps bring removed volumes back.
  const isDivisible = request.missing !== undefined || (files.prepareRestore ?? files.afterRestore) === undefined

  return safeTry(async function* () {
    const redirected = yield* redirectedRoots(context, included, isHandled, autopilot.programs)
    const hasLeft = (path: string): boolean => !isHandled(path) && !redirected.has(path)
    const removed = isDivisible ? removedComponents(included, hasLeft) : []
    const filled = removed.filter(({files: count}) => count !== 0)
    const wanted = outermost(recordedPaths(filled).filter((path) => hasLeft(path) && isWanted(path)))
    const database = restoredDatabase(included, request, scope)
    if (wanted[0] !== undefined && database !== undefined) {
      const message = `cannot restore ${database.name} without ${wanted[0]}, which is no longer part of ${context.service.name}`
      const remedies = remediesFor(context, request.backup)
      const hint = sentences(
        'The database and the files would be of different ages',
        remedies,
        partRestoreStep(database, context, request, scope),
      )
      return fail('refused', message, {hint})
    }

    const linkProblems = [...redirected].filter(([path]) => isWanted(path)).map(([, text]) => text)
    const problems = [...linkProblems, ...wanted.map((path) => removedText(path, context, request, scope))]
    const paths = [...redirected.keys(), ...recordedPaths(removed)]
    const remaining = scope.allowed.filter((folder) => !paths.includes(folder))
    const hasRest = recordedPaths(included).some((path) => remaining.some((folder) => overlaps(path, folder)))
    if (problems.length === 0) return ok({paths, problems})

    const refusal =
      linkProblems[0] === undefined ? nothingLeft(wanted, context, request) : failure('refused', linkProblems[0])
    return hasRest ? ok({paths, problems, refusal}) : err(refusal)
  })
}

/**
 * Returns the components with a path outside the service. A link counts with its target, because restoring only the
 * link would replace a live folder with it.
 */
function removedComponents(components: readonly Component[], hasLeft: (path: string) => boolean): Component[] {
  // The backup has no files at the path of a dumped database.
  const stored = components.filter(({database}) => database?.method !== 'dump')
  return stored.filter((component) => recordedPaths([component]).some((path) => hasLeft(path)))
}

/** Returns a database that the request returns to the state of the backup, if there is one. */
function restoredDatabase(
  components: readonly Component[],
  {missing, part}: Request,
  {allowed, kept}: Scope,
): Component | undefined {
  if (missing !== undefined) return undefined

  const isWritten = (path: string): boolean =>
    overlaps(path, part?.path ?? '/') &&
    allowed.some((folder) => isWithin(path, folder)) &&
    !kept.some((folder) => isWithin(path, folder))
  return components
    .filter(({database}) => database !== undefined && (database.method !== 'dump' || part === undefined))
    .find((component) => recordedPaths([component]).some((path) => isWritten(path)))
}

/** Tells how to restore the folder of a database by itself. A restore of one path loads no dumps. */
function partRestoreStep(
  database: Component,
  {service}: Context,
  {backup}: Request,
  {allowed}: Scope,
): Prose | undefined {
  const folder = allowed.find((root) => recordedPaths([database]).some((path) => isWithin(path, root)))
  if (folder === undefined || database.database?.method === 'dump') return undefined

  const command = homelab`autopilot restore ${service.name} --in-place --backup ${shortBackupId(backup.id)} --path ${folder}`
  return prose`If the database does not need them, restore only its folder: ${command}`
}

function nothingLeft(removed: readonly string[], context: Context, {backup}: Request): Failure {
  const message = `the backup has only folders that are no longer part of ${context.service.name}: ${removed.join(', ')}`
  return failure('refused', message, {hint: remediesFor(context, backup)})
}

function removedText(path: string, context: Context, request: Request, {allowed}: Scope): Prose {
  const isNarrowed = allowed.some((folder) => folder !== path && isWithin(folder, path))
  const skipped = isNarrowed ? `the rest of ${path}` : path
  const remedies = remediesFor(context, request.backup)
  return prose`${skipped} is skipped, because it is no longer part of ${context.service.name}. ${remedies}`
}

/** Tells how to get a path of a backup that is no longer part of its service. */
export function remediesFor({files, service}: Context, backup: Request['backup']): Prose {
  const command = homelab`autopilot restore ${service.name} --backup ${shortBackupId(backup.id)} --to DIR`
  const remedies: Prose[] = [prose`To get the files: ${command}`]
  if (files.prepareRestore === undefined) {
    remedies.unshift('If a folder has moved, set moved_paths of the service to {OLD_PATH: NEW_PATH}')
  }

  return joinProse(remedies, '. ')
}
