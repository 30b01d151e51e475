import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import {isWithin, query} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {readApplication, readVolumes} from './application.js'
import {realPaths} from './backup/describe.js'
import {applicationPaths} from './compose/files.js'

/** Prints the bytes in each path. One `du` for all paths would count a nested path only once. */
const SIZES = `for path; do printf '%s\\0' "$(du -sb -- "$path" 2>/dev/null | cut -f 1)"; done`

/** A bind mount or volume that a backup can leave out without losing another mount. */
interface SizedMount {
  /** The path on the host, as Docker names it. */
  readonly path: string
  readonly realPath: string
  readonly sizeBytes: number
  /** True if the mount is inside another backed-up folder, such as the project folder. */
  readonly isNested: boolean
}

export interface ApplicationSize {
  readonly sizeBytes: number
  readonly mounts: readonly SizedMount[]
  /** The number of backed-up mounts, plus one for a project folder. */
  readonly pathCount: number
}

/** Measures the readable data of a Docker application. Fails like `readApplication` and `applicationPaths`. */
export function measureApplication(
  service: ServiceSettings,
  programs: Programs,
): ResultAsync<ApplicationSize, Failure> {
  const {host} = service
  return safeTry(async function* () {
    const application = yield* await readApplication(service, programs)
    const roots = yield* applicationPaths(application, service, programs)
    const volumes = yield* await readVolumes(application, programs)
    const binds = application.containers.flatMap(({mounts}) => mounts).filter(({type}) => type === 'bind')
    const folder = application.invocation?.folder
    const sources = compact([
      folder,
      ...binds.map(({source}) => posix.resolve(source)),
      ...volumes.map(({path}) => path),
    ])
    const resolved = yield* realPaths(sources, {host, programs})
    const stored = [...resolved]
      .map(([path, realPath]) => ({path, realPath, isNested: !roots.includes(realPath)}))
      .filter(({realPath}) => roots.some((root) => isWithin(realPath, root)))

    // A nested mount needs an `exclude` pattern, which must match nothing else.
    const isSeparable = (parent: string): boolean =>
      !stored.some(({realPath}) => realPath !== parent && isWithin(realPath, parent))
    const optional = stored.filter(
      ({isNested, path, realPath}) => path !== folder && (!isNested || isSeparable(realPath)),
    )

    const measured = [...new Set([...roots, ...optional.map(({realPath}) => realPath)])]
    const sizes = yield* query(SIZES, ['sh', ...measured], host, programs)
    const sizeOf = (path: string): number => Number.parseInt(sizes[measured.indexOf(path)] ?? '', 10) || 0
    return ok({
      sizeBytes: roots.reduce((sum, root) => sum + sizeOf(root), 0),
      mounts: optional.map((mount) => ({...mount, sizeBytes: sizeOf(mount.realPath)})),
      pathCount: stored.length,
    })
  })
}
