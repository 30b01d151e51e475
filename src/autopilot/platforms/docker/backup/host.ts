import os from 'node:os'
import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {PERMIT} from '../../../core/drivers/metadata.js'
import {isWithin, query} from '../../../core/programs/paths.js'
import {SCRATCH_LABEL} from '../../databases/containers.js'
import type {StoredPaths} from '../../files/kind.js'
import {writableByContainers, type LinkSettings} from '../../files/redirection.js'
import {readVolumes} from '../application.js'
import {isRunning, type Container} from '../compose/types.js'
import {LABEL} from '../containers.js'
import {docker, type Docker} from './definitions.js'
import {realPaths} from './describe.js'
import examinePaths from './examine-paths.sh'
import {storedPathOf, type ApplicationRecord, type RecordedVolume} from './record.js'
import {type Neighbor, type RestoreLocation} from './roots.js'

const EXAMINE = shellScript([examinePaths], {PERMIT})

const EXISTING = `for path; do [ ! -e "$(readlink -m -- "$path")" ] || printf '%s\\0' "$path"; done`

export interface RestoreHost extends Docker, Pick<StoredPaths, 'unfinished'> {
  readonly service: LinkSettings
}

/** A Docker volume from the backup, with the settings that it has on the host, or will have once it is created. */
export interface HostVolume extends RecordedVolume {
  readonly exists: boolean
}

/** True for a volume that is only a bind mount of a folder on the host. */
export function isBindVolume({options}: RecordedVolume): boolean {
  return options['device'] !== undefined && /(?:^|,)r?bind(?:,|$)/.test(options['o'] ?? '')
}

/**
 * Looks up each of the backup's Docker volumes on a host, and keeps their order. A volume's path can differ from the
 * one in the backup if Docker's root folder has moved. Passes on the failures of `Programs.run`.
 */
export function locateVolumes({volumes}: ApplicationRecord, daemon: Docker): ResultAsync<HostVolume[], Failure> {
  return safeTry(async function* () {
    const names = volumes.map(({name}) => name)
    const existing = yield* await readVolumes({host: daemon.host, containers: []}, daemon.programs, names)
    const [root = ''] = yield* docker(['info', '--format', '{{.DockerRootDir}}'], daemon)
    return ok(
      volumes.map((volume) => {
        const present = existing.find(({name}) => name === volume.name)
        if (present !== undefined) return {...present, exists: true}

        const path = isBindVolume(volume)
          ? volume.options['device']!
          : posix.join(root, 'volumes', volume.name, '_data')
        return {...volume, path: posix.resolve('/', path), exists: false}
      }),
    )
  })
}

/**
 * Inspects paths on a host before a restore. For each, returns its real path, whether it has contents, and whether a
 * `.homelab-restore` file or an interrupted restore allows overwriting it. No such file counts where a container can
 * write. The paths do not have to exist. Passes on the failures of `Programs.run`.
 */
export function inspectPaths(
  paths: readonly string[],
  {host, programs, service, unfinished = []}: RestoreHost,
): ResultAsync<RestoreLocation[], Failure> {
  return safeTry(async function* () {
    const records = yield* query(EXAMINE, ['sh', ...paths], host, programs)
    const places = paths.map((unresolved, index) => {
      const [path = '', content, permit] = records.slice(3 * index)
      return {unresolved, path, content: content as RestoreLocation['content'], hasPermit: permit === 'yes'}
    })
    const markers = places.filter(({hasPermit}) => hasPermit).map(({path}) => path + PERMIT)
    const forgeable = yield* writableByContainers(markers, service, programs)
    return ok(
      places.map((place) => {
        const isMarked = place.hasPermit && !forgeable.includes(place.path + PERMIT)
        return {...place, hasPermit: isMarked || unfinished.includes(place.path)}
      }),
    )
  })
}

/**
 * Maps the paths in a backup to their current locations on a host. Passes on the failures of `Programs.run`.
 * @param volumes the result of `locateVolumes`
 * @param moved the paths of links to follow even if nothing is there yet
 */
export function locateTargets(
  record: ApplicationRecord,
  storedPaths: readonly string[],
  volumes: readonly HostVolume[],
  daemon: RestoreHost,
  moved: readonly string[] = [],
): ResultAsync<ReadonlyMap<string, RestoreLocation>, Failure> {
  return safeTry(async function* () {
    // If a container reaches its data through a symbolic link, restore to the link's current target. The data may have
    // moved to another disk since the backup.
    const links = record.links.filter(({path}) => !storedPaths.some((stored) => isWithin(path, stored)))
    const existing = yield* query(EXISTING, ['sh', ...links.map(({path}) => path)], daemon.host, daemon.programs)
    const located = storedPaths.map((stored) => {
      const folders = record.volumes.map(({path}) => storedPathOf(record, path))
      const index = folders.findIndex((folder) => isWithin(stored, folder))
      const volume = volumes[index]
      if (volume !== undefined) return {volume, path: volume.path + stored.slice(folders[index]!.length)}

      const link = links.find(({path, realPath}) => realPath === stored && [...existing, ...moved].includes(path))
      return {path: link?.path ?? stored}
    })
    const paths = located.map(({path}) => path)
    const targets = yield* inspectPaths(paths, daemon)
    const entries = storedPaths.map((stored, index): [string, RestoreLocation] => {
      const volume = located[index]?.volume
      return [stored, {...targets[index]!, detachedVolume: volume && isDetached(volume) ? volume.name : undefined}]
    })
    return ok(new Map(entries))
  })
}

function isDetached(volume: RecordedVolume): boolean {
  return volume.driver !== 'local' || (volume.options['device'] !== undefined && !isBindVolume(volume))
}

/**
 * Describes the host's Docker containers that do not belong to this service, including their mounts. Returns the
 * failures of `Programs.run`.
 */
export function neighborsOf(others: readonly Container[], daemon: Docker): ResultAsync<Neighbor[], Failure> {
  // Recognize the autopilot's own container, if it runs in one. Docker uses the start of the container ID as the host
  // name.
  const isSelf = (id: string): boolean => daemon.host === undefined && id.slice(0, 12) === os.hostname()
  // Ignore a temporary database container left by a killed restore. It is removed before any file is replaced.
  const containers = others.filter(({id, labels}) => !isSelf(id) && !(SCRATCH_LABEL in labels))
  return safeTry(async function* () {
    const volumes = yield* await readVolumes({host: daemon.host, containers}, daemon.programs)
    const neighbors = containers.map((container) => {
      const mounts = container.mounts.map(({isReadOnly, source, volume}) => ({
        path: volumes.find(({name}) => name === volume)?.path ?? source,
        isReadOnly,
      }))
      const files = ['config_files', 'environment_file']
        .flatMap((label) => container.labels[`${LABEL}.project.${label}`]?.split(',') ?? [])
        .map((path) => ({path, isReadOnly: true}))
      const paths = [...mounts, ...files].filter(({path}) => path.startsWith('/'))
      return {name: container.name, isRunning: isRunning(container), paths}
    })
    const used = new Set(neighbors.flatMap(({paths}) => paths.map(({path}) => path)))
    const resolved = yield* realPaths([...used], daemon)
    return ok(
      neighbors.map((neighbor) => ({
        ...neighbor,
        paths: neighbor.paths.map(({isReadOnly, path}) => ({path: resolved.get(path) ?? path, isReadOnly})),
      })),
    )
  })
}
