/** Finds containers that started before a share was mounted, and so write to the folder below its mount point. */

import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {prose, type Prose} from '../../../../domain/text/advice.js'
import {absolutePatternTest} from '../../../core/programs/exclude-patterns.js'
import {mountOf, parseMountinfo} from '../../../core/programs/mountinfo.js'
import {isWithin, query} from '../../../core/programs/paths.js'
import type {Programs} from '../../../core/programs/program.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {HIDDEN_FILES} from '../../../core/settings/stored-messages.js'
import type {PathProblem} from '../../files/kind.js'
import {mountsOf, readApplication, readVolumes} from '../application.js'
import {isRunning, isSystemPath} from '../compose/types.js'
import differingMounts from './differing-mounts.sh'

const DIFFERING = shellScript([differingMounts])
const FIELDS_PER_MOUNT = 5
/**
 * Shell script that archives the folder `$0/$1` as `$2`. A bind mount leaves out the mounts that cover it, so this still
 * works after the container has been restarted.
 */
const SAVE_COVERED = 'mount --bind "$0" /mnt && tar -c -C "/mnt/$1" . -f "$2"'

/** A running container, with its folder in /proc. */
interface Writer {
  readonly name: string
  readonly process: string
  readonly host: ServiceSettings['host']
}

/** A folder, and the text of /proc/PID/mountinfo of the process that sees it. */
interface View {
  readonly path: string
  readonly table: string
}

/**
 * Returns the writable mounts in which a running container sees another folder than its host. Passes on the failures
 * of `readApplication` and `Programs.run`.
 */
export function lateMounts(service: ServiceSettings, programs: Programs): ResultAsync<PathProblem[], Failure> {
  const {exclude, excludedMounts = [], host} = service
  const isExcluded = absolutePatternTest(exclude)
  const isJudged = (path: string): boolean =>
    !isSystemPath(path) && !isExcluded(path) && !excludedMounts.some((mount) => isWithin(path, posix.resolve(mount)))
  return safeTry(async function* () {
    const application = yield* await readApplication(service, programs)
    const volumes = yield* await readVolumes(application, programs)
    const problems: PathProblem[] = []
    for (const container of application.containers.filter((candidate) => isRunning(candidate))) {
      const {id, name} = container
      const mounts = mountsOf(container, volumes).filter(({isReadOnly, source}) => !isReadOnly && isJudged(source))
      const pairs = mounts.flatMap(({destination, source}) => [source, destination])
      const records = pairs.length === 0 ? [] : yield* query(DIFFERING, ['sh', id, ...pairs], host, programs)
      while (records.length > 0) {
        const [path = '', destination = '', process = '', table = '', inner = ''] = records.splice(0, FIELDS_PER_MOUNT)
        if (!isJudged(path) || !isOtherFolder({path, table}, {path: destination, table: inner})) continue

        problems.push(problemOf({name, process, host}, {path, table}, {path: destination, table: inner}))
      }
    }

    return ok(problems)
  })
}

/** Advises how to save the files. `docker cp` would mount the source again, and so copy the wrong folder. */
function problemOf({host, name, process}: Writer, onHost: View, inContainer: View): PathProblem {
  const {path} = onHost
  const run = runOnHost(host)
  const archive = `${name}${inContainer.path.replaceAll('/', '-')}.tar`
  const remedy = (save: Prose): Prose =>
    prose`First save its files on the host: ${save}. Then run: ${run`docker restart ${name}`}. Add the saved files to the application again`

  const {mountPoint} = originOf(onHost)!
  const isCovered = originOf(onHost, mountPoint)?.origin === originOf(inContainer)?.origin
  if (!isCovered) {
    const problem = `${name} writes to another folder, because it started before ${path} was mounted or replaced`
    return {path, problem, remedy: remedy(run`tar -c -C ${`${process}/root${inContainer.path}`} . -f ${archive}`)}
  }

  const parent = posix.dirname(mountPoint)
  return {
    path,
    problem: `${name} ${HIDDEN_FILES}, because it started before ${path} was mounted`,
    remedy: remedy(run`unshare -m sh -c ${SAVE_COVERED} ${parent} ${posix.relative(parent, path)} ${archive}`),
  }
}

/** True if the mount tables confirm that two folders differ. A remount of a share changes only its device numbers. */
export function isOtherFolder(onHost: View, inContainer: View): boolean {
  const [outer, inner] = [originOf(onHost), originOf(inContainer)]
  return outer !== undefined && inner?.mountPoint === inContainer.path && inner.origin !== outer.origin
}

/**
 * Returns a folder's mount point, and its `origin`: the type, source and path of its filesystem. See proc(5).
 * @param unmounted a mount point to look below
 */
function originOf({path, table}: View, unmounted?: string): {mountPoint: string; origin: string} | undefined {
  const mounts = parseMountinfo(table).filter(({point}) => point !== unmounted)
  const mount = mountOf(path, mounts)
  if (mount === undefined) return undefined

  // NFS shows a subfolder in the source instead of the root. A deleted folder holds no files that a backup could miss.
  const {point, root, source, type} = mount
  const location = posix.join('/', source, root.replace(/\/\/deleted$/, ''), posix.relative(point, path), '.')
  return {mountPoint: point, origin: `${type} ${location}`}
}
