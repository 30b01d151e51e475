import {posix} from 'node:path'
import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {openBackup} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import {DISPLACED_FOLDER, METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {isWithin, query} from '../../core/programs/paths.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {readApplication} from '../../platforms/docker/application.js'
import type {BundledGuest} from '../bundle/bundle.js'
import {movedPath} from './moves.js'

/** Shell function that tests a path for data. Empty folders and `lost+found` are none, but an unreadable folder is. */
const HAS_DATA = `has_data() {
  [ -f "$1" ] || { [ -d "$1" ] && find "$1/" -name lost+found -prune -o ! -type d -print 2>&1 | grep -q .; }
}`

/** Shell script that prints the host name, and then each given path that contains data. */
const SURVEY = `${HAS_DATA}
printf '%s\\0' "$(uname -n)"
for path; do
  if has_data "$path"; then printf '%s\\0' "$path"; fi
done`

/**
 * Shell script that prints the entries with data in each given folder. For an unreadable folder, it prints a dummy entry,
 * so that the folder does not count as empty.
 */
const ENTRIES = `${HAS_DATA}
for folder; do
  if [ -e "$folder" ] && ! { [ -d "$folder" ] && [ -r "$folder" ] && [ -x "$folder" ]; }; then printf '%s\\0' "$folder/*"; fi
  for entry in "\${folder%/}"/* "\${folder%/}"/.[!.]* "\${folder%/}"/..?*; do
    if has_data "$entry" || [ -L "$entry" ]; then printf '%s\\0' "$entry"; fi
  done
done`

/**
 * Folders that a restore never changes. They are ignored when checking whether a restore would overwrite existing data.
 */
const UNTOUCHED: ReadonlySet<string> = new Set(['lost+found', DISPLACED_FOLDER])

/** Matches host files that containers often mount, and that every new installation has. */
const HOST_FILE = /^\/etc\/(?:localtime|timezone|hosts|hostname|resolv\.conf|machine-id|passwd|group|os-release)$/

export interface HostSurvey {
  readonly hostname: string
  /** A sentence about the existing data that a restore would replace. Absent if there is none. */
  readonly conflict?: string
  /** The paths without data, if others have some. */
  readonly empty?: readonly string[]
}

/** Returns the paths that restoring a service writes to on the service's host. */
export function writtenPaths(service: ServiceSettings, backup: Backup | undefined): string[] {
  const stored = (backup?.components ?? [])
    .filter(({leftOut}) => leftOut === undefined)
    .map(({name}) => movedPath(name, service.movedPaths))
  const paths = new Set([...service.paths, ...stored, ...(service.compose === undefined ? [] : [service.compose])])
  const isData = (path: string): boolean => service.type !== 'docker' || !HOST_FILE.test(path)
  return [...paths].filter((path) => path.startsWith('/') && !isWithin(path, METADATA_FOLDER) && isData(path))
}

/**
 * Checks whether an in-place restore would overwrite existing data on a service's host. Fails with `unreachable` if the
 * host is offline.
 * @param own paths that this recovery has already restored for other services, which do not count as existing data
 */
export function surveyHost(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
  own: readonly string[],
): ResultAsync<HostSurvey, Failure> {
  const {programs} = autopilot
  const paths = writtenPaths(service, backup).filter((path) => !own.some((written) => isWithin(path, written)))
  // A folder to restore might contain data that this recovery has already restored for another service. That data is
  // expected, so only other files in the folder block the restore.
  const parents = new Set(own.flatMap(parentsOf).filter((parent) => paths.some((path) => isWithin(parent, path))))
  const isForeign = (entry: string): boolean =>
    !parents.has(entry) && !own.some((written) => isWithin(entry, written)) && !UNTOUCHED.has(posix.basename(entry))
  return safeTry(async function* () {
    const others = paths.filter((path) => !parents.has(path))
    const [hostname = '', ...occupied] = yield* query(SURVEY, ['sh', ...others], service.host, programs)
    const empty = others.filter((path) => !occupied.includes(path))
    if (occupied.length > 0) return ok({hostname, conflict: `${occupied[0]} is not empty`, empty})

    const entries = parents.size === 0 ? [] : yield* query(ENTRIES, ['sh', ...parents], service.host, programs)
    const foreign = entries.find((entry) => isForeign(entry))
    if (foreign !== undefined) return ok({hostname, conflict: `${posix.dirname(foreign)} is not empty`})
    if (service.type === 'plugin') return ok({hostname, conflict: "the service's plugin may overwrite existing data"})
    if (yield* replacesGuest(autopilot, service, backup, own)) return ok({hostname, conflict: 'the guest exists'})

    const application = service.type === 'docker' ? await readApplication(service, programs) : undefined
    const [container] = application?.isOk() === true ? application.value.containers : []
    return ok(container === undefined ? {hostname} : {hostname, conflict: `the container ${container.name} exists`})
  })
}

/**
 * True if a restore would overwrite an existing guest. Asks the hypervisor instead of looking for the guest's files,
 * because they may have moved since the backup.
 */
function replacesGuest(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
  own: readonly string[],
): ResultAsync<boolean, Failure> {
  const source = autopilot.drivers.source(service)
  if (!source.capabilities.asNewGuest) return okAsync(false)

  const open = () => openBackup(autopilot, service, backup)
  // Ignore files that this recovery has already restored for another guest, such as a shared base image.
  const components = backup.components?.filter(({name}) => !own.some((written) => isWithin(name, written)))
  const remaining = components === undefined ? backup : {...backup, components}
  const plan = source.planRestore({
    backup: remaining,
    open,
    inPlace: true,
    allowsOtherDisk: true,
    isNamed: true,
    isResumed: false,
  })
  return plan.map(({confirmation}) => confirmation !== undefined)
}

/**
 * True if a libvirt, ESXi or plugin guest still exists, so that a recovery does not have to restore it. The contents of
 * its disks are not checked. False if the host cannot be queried.
 */
export async function hasIntactGuest(autopilot: Autopilot, service: ServiceSettings, backup: Backup): Promise<boolean> {
  const exists = await autopilot.drivers.source(service).guestExists?.(backup)
  return exists?.unwrapOr(false) === true
}

function parentsOf(path: string): string[] {
  const parent = posix.dirname(path)
  return parent === path ? [] : [parent, ...parentsOf(parent)]
}

/** True if a service runs inside this guest, judging by the guest's host name or static IP address. */
export function runsIn({host}: ServiceSettings, hostname: string, {savedConfig}: BundledGuest): boolean {
  if (host === undefined) return false

  const shortName = (name: string): string | undefined => name.toLowerCase().split('.')[0]
  const name = /^(?:host)?name: (\S+)$/m.exec(savedConfig)?.[1]
  const address = host.destination.replace(/^.*@/, '')
  return (name !== undefined && shortName(name) === shortName(hostname)) || savedConfig.includes(`ip=${address}/`)
}
