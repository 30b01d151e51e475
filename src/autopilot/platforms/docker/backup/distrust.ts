import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import {isWithin, outermost} from '../../../core/programs/paths.js'
import {filesToRead} from '../compose/invocations.js'
import {isOwnVolume, traceProject} from '../compose/project-files.js'
import {traceRoutes, writableMounts} from '../compose/routes.js'
import {isSystemPath} from '../compose/types.js'
import type {Docker} from './definitions.js'
import {recordedInvocation, storedPathOf, type ApplicationRecord} from './record.js'

/** The part of a backup that a restore goes by. */
interface TrustedPart {
  readonly record: ApplicationRecord
  readonly storedPaths: readonly string[]
  /** Outermost paths of the backup that a container may have chosen. Some of `storedPaths` may be inside them. */
  readonly foreign: readonly string[]
}

/**
 * Removes from a backup's record and outermost paths what a container may have chosen, if it could change its own
 * Compose project. Up to 0.10.0, the target of a linked Compose or env file became such a path. Fails with `refused` if
 * a container's link would redirect the restore, or like `Programs.run`.
 * @param allowed further folders that belong to the service, such as that of Unraid's Compose plugin
 */
export function trustedPart(
  record: ApplicationRecord,
  storedPaths: readonly string[],
  allowed: readonly string[],
  daemon: Docker,
): ResultAsync<TrustedPart, Failure> {
  return safeTry(async function* () {
    const {containers, protectedPaths} = record
    const compose = recordedInvocation(record)
    const writable = writableMounts(containers)
    const whole: TrustedPart = {record, storedPaths, foreign: []}
    if (compose === undefined || writable.length === 0) return ok(whole)

    const routes = yield* traceProject(compose, writable, {...daemon, programs: daemon.programs.outsideView()})
    const safe = routes.filter(({path, writer}) => writer === undefined && !wasWritable(path, record))
    if (safe.length === routes.length && protectedPaths === undefined) return ok(whole)

    const volumes = record.volumes.filter((volume) => isOwnVolume(volume, compose.name, containers))
    const mounted = [
      ...containers.flatMap(({mounts}) => mounts.map(({source}) => source)),
      ...volumes.map(({path}) => path),
    ]
    const folders = compact([compose.folder, compose.mountFolder])
    const named = compact([record.configured, ...folders, ...Object.values(filesToRead(compose)).flat()])
    const exposed = routes.filter((route) => !safe.includes(route)).map(({path}) => path)
    const fixed = named.filter((path) => !exposed.includes(path) && !wasWritable(path, record))
    const links = record.links.filter(({path}) => mounted.includes(path) || fixed.includes(path))

    const data = [...mounted, ...folders]
      .map((path) => storedPathOf({links}, path))
      .filter((path) => !isSystemPath(path))
    const files = [
      ...named.map((path) => storedPathOf({links}, path)),
      ...(protectedPaths ?? safe.map(({realPath}) => realPath)),
    ]
    const known = new Set([...data, ...files])
    const foreign = storedPaths.filter(
      (stored) => !known.has(stored) && !allowed.some((path) => isWithin(stored, path)),
    )
    const inner = data.filter((path) => foreign.some((stored) => isWithin(path, stored)))
    const trusted = outermost([...storedPaths.filter((stored) => !foreign.includes(stored)), ...inner])

    const redirected = (yield* traceRoutes(trusted, writable, daemon)).find(({isRedirected}) => isRedirected)
    if (redirected !== undefined) {
      return fail('refused', `${redirected.path} is now behind a symbolic link that a container can change`, {
        hint: 'Remove that link, or restore the backup to a folder with --to DIR',
      })
    }

    return ok({record: {...record, volumes, links, services: []}, storedPaths: trusted, foreign})
  })
}

/**
 * True if a container could change its Compose project at the time of a backup. Then `services` and `isBuilt` in the
 * record may come from that container. Backups up to 0.10.0 lack `protectedPaths`.
 */
export function wasChangeable(record: ApplicationRecord): boolean {
  const {protectedPaths} = record
  const compose = recordedInvocation(record)
  if (compose === undefined) return false

  const files = [compose.folder, ...Object.values(filesToRead(compose)).flat()]
  return protectedPaths !== undefined || files.some((path) => wasWritable(path, record))
}

/** True if a path was in a writable mount at the time of the backup. A new host lacks the links that would show it. */
function wasWritable(path: string, record: ApplicationRecord): boolean {
  const resolved = record.links
    .filter((link) => isWithin(path, link.path))
    .map((link) => link.realPath + path.slice(link.path.length))
  const writers = record.containers.length > 0 ? record.containers : (record.services ?? [])
  const sources = writableMounts(writers).flatMap(({source}) => [source, storedPathOf(record, source)])
  return [path, ...resolved].some((name) => sources.some((source) => isWithin(name, source)))
}
