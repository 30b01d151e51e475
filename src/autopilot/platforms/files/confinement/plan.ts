/** Chooses the folders in which the programs of a Docker service follow no links. */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {type Prose} from '../../../../domain/text/advice.js'
import {automountPoints} from '../../../core/backup-folder.js'
import type {Remedies} from '../../../core/drivers/destination.js'
import {FORBID_LINKS, NEW_NAMESPACE} from '../../../core/programs/no-follow.js'
import {isWithin, outermost, overlaps, query} from '../../../core/programs/paths.js'
import type {Programs} from '../../../core/programs/program.js'
import {toBytes} from '../../../core/programs/tar-format.js'
import type {ServiceTree} from '../../../core/programs/view.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {TEMPORARY} from '../../../core/work-folder.js'
import {mountsOf, readApplication, readVolumes} from '../../docker/application.js'
import {exclusionTest} from '../../docker/compose/files.js'
import {tracePaths} from '../../docker/compose/routes.js'
import {isSystemPath} from '../../docker/compose/types.js'
import {writableFolders} from '../redirection.js'
import {backupFilter} from '../selection.js'
import confine from './confine.sh'
import inspectHost from './inspect-host.sh'

const MOUNT_REMEDY =
  'Private mounts need Linux 5.10, util-linux 2.36 and the right to mount. Acknowledge this notice to do without them, or provide these'

/** The exit code of `CONFINE` if a folder cannot be protected. It cannot be 1, which tar uses for success. */
export const UNPROTECTED = 125
export const CONFINE = shellScript([FORBID_LINKS, confine], {UNPROTECTED})

const INSPECT_HOST = shellScript([inspectHost], {CONFINE, NEW_NAMESPACE, TEMPORARY})

/** Programs follow links in here, such as those to certificates and libraries. */
const SYSTEM_FOLDERS = ['/etc', '/usr']

export interface ViewPlan {
  /** The real paths to protect. Empty if the programs run without a view. */
  readonly folders: readonly string[]
  /** The automounts that must be mounted before the view is made. */
  readonly automounts: readonly string[]
  /** The warning for a backup if a container could redirect its reading, and what to do about it. */
  readonly remedies: Remedies
}

const NO_VIEW: ViewPlan = {folders: [], automounts: [], remedies: new Map()}

/** What the steps of a run have told the view about the service. */
export interface Covered {
  /** Without it, Docker is asked for the folders of the service. */
  readonly tree: ServiceTree | undefined
  readonly paths: readonly string[]
  readonly targets: readonly string[]
}

/**
 * Plans the view of a Docker service. Only root gets one, because a user namespace would hide the owners of the files.
 * All folders of the service count as writable, so none depends on an answer of Docker. Other projects' folders stay
 * out unless they overlap, because a view keeps their disks in use. Fails like `Programs.run`.
 * @param programs must be outside the view
 */
export function planView(
  service: ServiceSettings,
  covered: Covered,
  programs: Programs,
): ResultAsync<ViewPlan, Failure> {
  const {exclude, host} = service
  return safeTry(async function* () {
    const [ability, mountTable = '', ...programPaths] = yield* query(INSPECT_HOST, [], host, programs)
    if (ability === undefined || (ability !== 'able' && covered.tree === undefined)) return ok(NO_VIEW)

    const own = covered.tree?.paths ?? (await applicationFolders(service, programs))
    const all = yield* tracePaths([...new Set([...own, ...covered.paths])], {host, programs})
    const traces = all.filter(({realPath}) => !isSystemPath(realPath))
    const roots = traces.map(({realPath}) => realPath)
    const targets = yield* tracePaths(covered.targets, {host, programs})
    const steps = [...traces, ...targets].flatMap((trace) => trace.steps)
    const isRelevant = (source: string): boolean =>
      roots.some((root) => overlaps(source, root)) || steps.some((step) => isWithin(step, source))

    // A stopped container may start during the run.
    const mounts = await writableFolders({host, programs}, 'also stopped').unwrapOr([])
    const writable = mounts.map(({realPath}) => realPath).filter((source) => isRelevant(source))
    if (ability !== 'able') {
      const remedies = warningsAbout(writable, 'the host cannot make a private mount', MOUNT_REMEDY)
      return ok({...NO_VIEW, remedies})
    }

    const folders = foldersToConfine(roots, writable, programPaths)
    const exposed = writable.filter((source) => !folders.some((folder) => isWithin(source, folder)))
    const remedy = 'Acknowledge this notice to accept that, or mount only the folders that the container needs'
    return ok({
      folders,
      automounts: neededAutomounts({exclude, excludedPaths: [], ...covered.tree, paths: roots}, mountTable),
      remedies: warningsAbout(exposed, 'the programs of the backup use that folder', remedy),
    })
  })
}

/** Returns the project folder and the mounts of a service, which need not exist. The steps report a silent Docker. */
async function applicationFolders(service: ServiceSettings, programs: Programs): Promise<string[]> {
  const application = await readApplication(service, programs)
  if (application.isErr()) return compact([service.compose])

  const {containers, routes} = application.value
  const volumes = (await readVolumes(application.value, programs)).unwrapOr([])
  const mounts = containers.flatMap((container) => mountsOf(container, volumes))
  const isExcluded = exclusionTest(service)
  return [...routes.map(({path}) => path), ...mounts.map(({source}) => source)].filter((path) => !isExcluded(path))
}

/**
 * Returns the outermost folders in which our programs must follow no links. A container's mount above a root is among them,
 * because that container can replace the root. So is a root that no container mounts, because it may have a second path,
 * as in a storage pool.
 * @param writable the mounts through which containers can write in or above the roots
 * @param programPaths the places that our programs need. A folder that has one keeps its links.
 */
export function foldersToConfine(
  roots: readonly string[],
  writable: readonly string[],
  programPaths: readonly string[],
): string[] {
  const data = roots.filter((root) => !SYSTEM_FOLDERS.some((folder) => isWithin(root, folder)))
  const hasPrograms = (folder: string): boolean => programPaths.some((path) => isWithin(path, folder))
  return outermost([...data, ...writable].filter((folder) => !hasPrograms(folder)))
}

/** An excluded share is left out, because it may be switched off, and the view would wait for it. */
function neededAutomounts(tree: ServiceTree, mountTable: string): string[] {
  const isBackedUp = backupFilter(tree)
  return automountPoints(mountTable).filter(
    (point) => isBackedUp(toBytes(point)) || tree.paths.some((root) => isWithin(root, point)),
  )
}

function warningsAbout([folder]: readonly string[], reason: string, remedy: Prose): Remedies {
  if (folder === undefined) return new Map()

  return new Map([
    [`a container could get other files of the host into the backup through links in ${folder}: ${reason}`, remedy],
  ])
}
