import {err, ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Limitation} from '../../core/settings/limitation.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {compose} from '../docker/service.js'
import {fileSettings} from '../files/settings.js'
import {fromFiles, type ServiceKind} from '../service-kind.js'
import {withArrayChecks, requireArray} from './array.js'
import {bootDevice, bootFiles, diskAssignments} from './boot-device.js'
import {checkRecreatable} from './containers.js'
import {destinationFolders} from './destinations.js'
import {discoverServer} from './discovery.js'
import {pluginProject, reconnect, withUnraidDefinitions} from './docker-backup.js'
import {duplicatePaths} from './shares.js'
import {readServerState, STATE_FOLDER} from './state.js'
import {storage} from './storage.js'

const {exclude, host, post, pre, volatile} = fileSettings

/** An Unraid server. Its containers, VMs and shares are ordinary services with the same `host`. */
export const unraid: ServiceKind = {
  type: 'unraid',
  description:
    'An Unraid server (experimental). The backup of an `unraid` service contains the boot device. The built-in health check tests the array, each disk and the last parity check. All other services with the same `host` depend on the `unraid` service.',
  settings: {exclude, host, post, pre, volatile},
  withoutFiles: 'to back up other files, add a second service of type generic',
  system: {
    recoveryHint:
      'Copy the config folder to a new boot device, without super.dat and pools (the old disk assignments). Then assign the disks as listed in your printed recovery kit',
  },
  checks: () => [{type: 'unraid'}],
  finder: {
    // If the host runs Unraid, skip the rest of the service discovery script. `discoverServer` finds Unraid's
    // containers and VMs instead.
    script: `if [ -f ${STATE_FOLDER}/var.ini ]; then echo "unraid $(uname -n)"; exit; fi`,
    read: (name, address, programs) => discoverServer(name.toLowerCase(), address, programs),
  },
  layout: bootFiles,
  source: bootDevice,
  kitNotes: (service, programs) =>
    diskAssignments(service, programs).map((lines) => [
      `On ${service.name}, do not reuse an old super.dat (the disk assignment file). Assign the disks by their serial numbers:`,
      ...lines,
    ]),
  limitations: serverLimitations,
  platform: {storage, adapt: (kind) => needingArray(kind === compose ? managedDocker : kind)},
}

/**
 * The `docker` service type on Unraid, which also backs up container templates and the projects of the Compose plugin.
 */
const managedDocker: ServiceKind = {
  ...compose,
  ...fromFiles(withUnraidDefinitions(compose.layout!)),
  checkHost: (service, {programs}) => pluginProject(service, programs),
  power: async (change, service, autopilot) =>
    safeTry(async function* () {
      yield* await compose.power!(change, service, autopilot)
      return change === 'start' ? reconnect(service, autopilot.programs) : ok()
    }),
  limitations({container, host: address, update}, {programs}) {
    if (container === undefined || update?.strategy !== 'unraid') return okAsync([])
    return checkRecreatable({host: address, programs}, container)
      .map((): Limitation[] => [])
      .orElse((failed) =>
        failed.kind === 'conflict'
          ? ok([{feature: 'rollback' as const, text: failed.message, remedy: failed.hint!}])
          : err(failed),
      )
  },
}

/**
 * Wraps a service type so that it first checks that the Unraid array is started. While the array is stopped, shares,
 * containers and VMs are unavailable.
 */
function needingArray(kind: ServiceKind): ServiceKind {
  const {layout, power} = kind
  const files = layout?.hasDiskImages === true ? undefined : layout
  const checkHost: NonNullable<ServiceKind['checkHost']> = (service, autopilot) =>
    requireArray(service, autopilot.programs).andThen(() => kind.checkHost?.(service, autopilot) ?? ok())
  return {
    ...kind,
    checkHost,
    source: (service, autopilot) =>
      withArrayChecks(service, (adjusted) => kind.source(adjusted, autopilot), files, autopilot),
    ...(power !== undefined && {
      power: (change, service, autopilot) =>
        checkHost(service, autopilot).andThen(
          () => new ResultAsync(Promise.resolve(power(change, service, autopilot))),
        ),
    }),
    limitations(service, autopilot) {
      const twice = [...duplicatePaths(service.paths)].map(([inner, outer]): Limitation => ({
        feature: 'restore',
        text: `${inner} and ${outer} are the same files under two paths, so they cannot be restored in place together`,
        remedy: `Remove ${inner} from backup_paths`,
      }))
      if (kind.limitations === undefined) return okAsync(twice)

      const own = requireArray(service, autopilot.programs).andThen(() => kind.limitations!(service, autopilot))
      return own.map((limitations) => [...limitations, ...twice])
    },
  }
}

function serverLimitations(
  service: ServiceSettings,
  {programs, settings}: Autopilot,
): ResultAsync<Limitation[], Failure> {
  const onlyHere: Limitation = {
    feature: 'restore',
    text: 'all backups are stored on the shares of this Unraid server, and would be lost with its array',
    remedy: prose`Add a destination on another machine: ${homelab`autopilot add copy`}`,
  }
  const isOnlyHere = destinationFolders(service, settings).length === 1 + settings.copies.length
  return readServerState(service.host, programs).map(() => (isOnlyHere ? [onlyHere] : []))
}
