/**
 * The snapshots that the owner made with restic itself. They never enter the catalog, so nothing can count, copy or
 * prune them. Only the commands and pages that ask for them with `withExternal` see them.
 */

import {failure, type Failure} from '../../domain/failure.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {counted} from '../../domain/text/lines.js'
import {formatDate} from '../../domain/time/format.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ExternalSnapshot} from '../core/drivers/destination.js'
import {overlaps} from '../core/programs/paths.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {primaryTarget} from '../core/settings/target.js'
import type {Backup} from '../core/state/catalog-records.js'
import {shortBackupId} from './catalog/selection.js'
import {pathsOf} from './changes/components.js'
import {isWithinAny} from './changes/paths.js'
import {quotedPath} from './changes/wording.js'

const HOST_NAME = /^[\w.-]{1,64}$/
const MAX_NOTES = 5

export function isExternalBackup({externalPaths}: Pick<Backup, 'externalPaths'>): boolean {
  return externalPaths !== undefined
}

/** Nothing is known about what the owner's own snapshot left out, so it must not replace or add to live files. */
export function externalRefusal(backup: Backup, folder: string, path?: string): Failure {
  const id = shortBackupId(backup.id)
  const part = path === undefined ? [] : ['--path', path]
  return failure(
    'usage',
    `snapshot ${id} was not made by the autopilot, so it can only be restored to another folder`,
    {
      hint: prose`Use --to: ${homelab`autopilot restore ${backup.service} --backup ${id} ${part} --to ${folder}`}`,
    },
  )
}

/** Returns the paths of a service. Those of a Docker application are known from its newest backup. */
export function servicePaths({catalog, settings}: Autopilot, service: ServiceSettings): string[] {
  const [newest] = catalog.replicas(primaryTarget(settings, service))
  const stored = (newest?.receipt.components ?? []).flatMap((component) => pathsOf(component))
  return [...service.paths, ...stored].filter((path) => path.startsWith('/'))
}

/** Returns the owner's snapshots as backups of a service, whatever their paths. A guest has none. */
export function externalBackups(
  autopilot: Autopilot,
  service: ServiceSettings,
  snapshots: readonly ExternalSnapshot[],
): Backup[] {
  if (snapshots.length === 0 || autopilot.drivers.source(service).capabilities.asNewGuest) return []

  return snapshots.map(({computer = '', id, paths, sizeBytes = 0, time}) => ({
    id,
    run: id,
    time,
    sizeBytes,
    service: service.name,
    state: 'unverified',
    from: `restic${HOST_NAME.test(computer) ? ` on ${computer}` : ''} (not ours)`,
    isUnauthenticated: true,
    externalPaths: paths,
  }))
}

/** Selects the owner's snapshots that have files of a service. */
export function withFilesOf(autopilot: Autopilot, service: ServiceSettings, snapshots: readonly Backup[]): Backup[] {
  const own = snapshots.length === 0 ? [] : servicePaths(autopilot, service)
  return snapshots.filter(({externalPaths = []}) => externalPaths.some((path) => overlapsAny(path, own)))
}

/** A path in the owner's snapshots that belongs to no service, so that lists and searches leave it out. */
export interface LeftOutPath {
  /** Untrusted text. */
  readonly path: string
  /** True if a service has some folders below the path, which are not left out. */
  readonly isParent: boolean
  /** The snapshots that have it, newest first. Each can be read by its ID, as a backup of its `service`. */
  readonly snapshots: readonly Backup[]
}

/**
 * Returns the paths of some snapshots that belong to no service, those of the newest snapshot first.
 * @param withParents true to add the paths of which services have only a part, as `/srv` for `/srv/photos`
 */
export function leftOutPaths(autopilot: Autopilot, snapshots: readonly Backup[], withParents = false): LeftOutPath[] {
  const known = autopilot.settings.services.flatMap((service) => servicePaths(autopilot, service))
  // Every service at a destination lists the same snapshots.
  const unique = [...Map.groupBy(snapshots, ({id}) => id).values()].map(([first]) => first!)
  const pairs = unique
    .sort((a, b) => b.time - a.time)
    .flatMap((snapshot) => (snapshot.externalPaths ?? []).map((path) => ({path, snapshot})))
    .filter(({path}) => !isWithinAny(path, known) && (withParents || !overlapsAny(path, known)))
  return [...Map.groupBy(pairs, ({path}) => path)].map(([path, group]) => ({
    path,
    isParent: overlapsAny(path, known),
    snapshots: group.map(({snapshot}) => snapshot),
  }))
}

/**
 * Returns the sentences that name the left-out paths, each with the command that searches its newest snapshot.
 * @param pattern the name that the user has searched for
 */
export function leftOutNotes(leftOut: readonly LeftOutPath[], pattern = '*'): Prose[] {
  const notes = leftOut.slice(0, MAX_NOTES).map(({isParent, path, snapshots}) => {
    const {id, service, time} = snapshots[0]!
    const search = homelab`autopilot backup find ${pattern} ${service} --backup ${shortBackupId(id)}`
    const what = `${isParent ? 'the rest of ' : ''}${quotedPath(path)} in ${counted(snapshots.length, 'restic snapshot')}`
    return prose`Left out ${what}, because it belongs to no service. To search the one of ${formatDate(time)}: ${search}`
  })
  const more = leftOut.length - MAX_NOTES
  return more > 0 ? [...notes, `Also left out ${counted(more, 'other path')}`] : notes
}

function overlapsAny(path: string, others: readonly string[]): boolean {
  return path.startsWith('/') && others.some((other) => overlaps(path, other))
}
