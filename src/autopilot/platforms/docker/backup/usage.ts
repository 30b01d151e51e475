import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import {isWithin, overlaps} from '../../../core/programs/paths.js'
import type {Programs} from '../../../core/programs/program.js'
import type {ComposeMount} from '../../../core/settings/component.js'
import type {Receipt} from '../../../core/state/catalog-records.js'
import type {MountUsage} from '../../files/kind.js'
import {readApplication, readVolumes, type DockerService} from '../application.js'
import {isSystemPath, serviceMounts, type Container} from '../compose/types.js'
import {inspectContainers} from '../containers.js'
import {realPaths} from './describe.js'
import {neighborsOf} from './host.js'

/**
 * Reads which Compose service mounts which path, and which paths have left the project with their services. Both lists
 * are empty without readable Compose files, and no path leaves a distrusted project.
 * Passes on the failures of `readApplication` and `Programs.run`.
 * @param earlier the earlier backups, newest first
 */
export function mountUsage(
  service: DockerService,
  earlier: readonly Receipt[],
  programs: Programs,
): ResultAsync<MountUsage, Failure> {
  const daemon = {host: service.host, programs}
  return safeTry(async function* () {
    const application = yield* await readApplication(service, programs)
    const {containers, invocation, project, unreadable} = application
    if (invocation === undefined || unreadable !== undefined) return ok({mounts: [], retired: []})

    const volumes = yield* await readVolumes(application, programs)
    const declared = (project?.services ?? []).flatMap(({mounts = [], name}) =>
      [...mounts].map(([destination, source]) => ({service: name, destination, source})),
    )
    const located = [...declared, ...serviceMounts(containers)]
      .map(({source, ...mount}) => ({...mount, path: volumes.find(({name}) => name === source)?.path ?? source}))
      .filter(({path}) => path.startsWith('/') && !isSystemPath(path))
    const paths = located.map(({path}) => path)
    const resolved = yield* realPaths(paths, daemon)
    const mounts = distinct(
      located.map((mount) => ({
        ...mount,
        path: resolved.get(mount.path)!,
        ...(isReadOnly(mount, containers) && {isReadOnly: true as const}),
      })),
    )

    if (project === undefined) return ok({mounts, retired: []})

    const remaining = [...project.services.map(({name}) => name), ...compact(containers.map(({service}) => service))]
    const unused = pathsOfRemovedServices(earlier, remaining, mounts).filter((path) => !isWithin(project.folder, path))
    if (unused.length === 0) return ok({mounts, retired: []})

    // A service may live on outside the project, as with `docker run`. Its data then still needs a backup.
    const hostContainers = yield* await inspectContainers([], service.host, programs)
    const inUse = (yield* neighborsOf(hostContainers, daemon)).flatMap((container) => container.paths)
    return ok({mounts, retired: unused.filter((path) => !inUse.some((used) => isWithin(used.path, path)))})
  })
}

/**
 * Returns the paths that only removed services used, according to the last backup in which each was mounted.
 * @param earlier newest first
 * @param remaining the Compose services that are still declared, or still have a container
 */
export function pathsOfRemovedServices(
  earlier: readonly Pick<Receipt, 'components'>[],
  remaining: readonly string[],
  current: readonly ComposeMount[],
): string[] {
  const seen = new Set<string>()
  const removed: string[] = []
  for (const {components = []} of earlier) {
    const before = components.flatMap(({mounts = []}) => mounts)
    const needed = [...current, ...before.filter(({service}) => remaining.includes(service))]
    const added = current.filter((mount) => !before.some(({service}) => service === mount.service))
    for (const {destination, path} of before) {
      if (seen.has(path)) continue

      seen.add(path)
      const isShared = needed.some((mount) => overlaps(path, mount.path))
      // A new service with the same mount point may be the old one under another name, on an empty volume.
      const isReplaced = added.some((mount) => mount.destination === destination)
      if (!isShared && !isReplaced) removed.push(path)
    }
  }

  return removed
}

function isReadOnly({destination, service}: ComposeMount, containers: readonly Container[]): boolean {
  const mounts = containers
    .filter((container) => container.service === service)
    .flatMap((container) => container.mounts)
  return mounts.some((mount) => mount.destination === destination && mount.isReadOnly)
}

/** Also sorts the mounts, because Docker lists them in random order. */
function distinct(mounts: readonly ComposeMount[]): ComposeMount[] {
  const byKey = new Map(mounts.map((mount) => [`${mount.service}\0${mount.destination}\0${mount.path}`, mount]))
  return [...byKey.keys()].sort().map((key) => byKey.get(key)!)
}
