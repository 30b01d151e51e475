import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {parseSshAddress} from '../../../domain/shell/ssh-address.js'
import {openBackup} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import {literalPattern} from '../../core/programs/exclude-patterns.js'
import {isWithin, linkFreePaths, query} from '../../core/programs/paths.js'
import {toBytes} from '../../core/programs/tar-format.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {readApplication} from '../../platforms/docker/application.js'
import {HAS_DATA} from '../../platforms/files/has-data.js'
import {queryScript, quote} from '../../platforms/files/in-place/host.js'
import type {BundledGuest} from '../bundle/bundle.js'
import {writtenPaths} from './paths.js'

/** Shell script that prints the host name, and then each given path that contains data. */
const SURVEY = `${HAS_DATA}
printf '%s\\0' "$(uname -n)"
for path; do
  if has_data "$path"; then printf '%s\\0' "$path"; fi
done`

/** Shell script that prints each given path that is on a network share, or on a folder of the hypervisor. */
const ON_SHARE = `for path; do
  case $(stat -f -c %T -- "$path" 2>/dev/null) in nfs* | cifs | smb* | ceph | fuse* | v9fs) printf '%s\\0' "$path" ;; esac
done`

export interface HostSurvey {
  readonly hostname: string
  /** A sentence about the existing data that a restore would replace. Absent if there is none. */
  readonly conflict?: string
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
  return safeTry(async function* () {
    const reachable = yield* linkFreePaths(paths, {host: service.host, programs})
    const [hostname = '', ...occupied] = yield* query(SURVEY, ['sh', ...reachable], service.host, programs)
    if (occupied.length > 0) return ok({hostname, conflict: `${occupied[0]} is not empty`})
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

/**
 * Returns the paths that hold data of their own. What lies in another of the `paths`, or in one of `ignored`, does not
 * count. Passes on the failures of `queryScript`.
 */
export function pathsWithData(
  {programs}: Autopilot,
  {host, name}: ServiceSettings,
  paths: readonly string[],
  ignored: readonly string[] = [],
): ResultAsync<string[], Failure> {
  if (paths.length === 0) return okAsync([])

  function commandFor(path: string, reachable: string): string {
    const inner = [...paths, ...ignored].filter((other) => other !== path && isWithin(other, path))
    const patterns = inner.map((other) => literalPattern(toBytes(reachable + other.slice(path.length))))
    const skipped = patterns.map((pattern) => `-o -path ${quote(pattern)}`).join(' ')
    return String.raw`if has_data ${quote(toBytes(reachable))} ${skipped}; then printf 'data\0'; else printf 'empty\0'; fi`
  }

  return safeTry(async function* () {
    const reachable = yield* linkFreePaths(paths, {host, programs})
    const commands = paths.map((path, index) => commandFor(path, reachable[index] ?? path))
    const answers = yield* queryScript({host, programs}, `inspect the folders of ${name}`, [HAS_DATA, ...commands])
    return ok(paths.filter((_, index) => answers[index] !== 'empty'))
  })
}

/** Returns the paths that the host mounts from another machine. Passes on the failures of `Programs.run`. */
export function sharePaths(
  {programs}: Autopilot,
  {host}: ServiceSettings,
  paths: readonly string[],
): ResultAsync<string[], Failure> {
  return safeTry(async function* () {
    const reachable = yield* linkFreePaths(paths, {host, programs})
    const shared = yield* query(ON_SHARE, ['sh', ...reachable], host, programs)
    return ok(paths.filter((path, index) => shared.includes(reachable[index] ?? path)))
  })
}

/** True if a service runs inside this guest, judging by the guest's host name or static IP address. */
export function runsIn({host}: ServiceSettings, hostname: string, {savedConfig}: BundledGuest): boolean {
  if (host === undefined) return false

  const shortName = (name: string): string | undefined => name.toLowerCase().split('.')[0]
  const name = /^(?:host)?name: (\S+)$/m.exec(savedConfig)?.[1]
  const address = parseSshAddress(host.destination).host
  return (name !== undefined && shortName(name) === shortName(hostname)) || savedConfig.includes(`ip=${address}/`)
}
