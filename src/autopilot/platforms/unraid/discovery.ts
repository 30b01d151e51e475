import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import {isWithin, outermost, query} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {addressOf, type RemoteHost} from '../../core/programs/remote-host.js'
import {discoverApplications, hasData, type DiscoveredApplication} from '../docker/discovery.js'
import {toService} from '../docker/service.js'
import {findServices} from '../finders.js'
import {libvirt} from '../libvirt/service.js'
import type {Found} from '../service-kind.js'
import {readComposePlugin, type PluginProject} from './compose-plugin.js'
import {parseIni} from './ini.js'
import {readServerState} from './state.js'
import {storage} from './storage.js'

/**
 * Prints whether Docker and VMs are enabled on Unraid. `docker` and `virsh` are always installed there, but fail if
 * their service is off.
 */
const SETTINGS = `cd /boot/config && grep -shE '^(DOCKER_ENABLED|SERVICE|DOMAINDIR)=' docker.cfg domain.cfg; printf '\\0'`
const DISK_FILES = `virsh --connect qemu:///system --quiet domblklist --domain "$0" --inactive --details |
  sed -n 's|^ *file  *disk  *[^ ]*  *\\(/.*\\)|\\1|p'; printf '\\0'`

/** Discovers an Unraid server and the containers and VMs on it. Fails with `refused` if its array is not started. */
export function discoverServer(
  name: string,
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<Found[], Failure> {
  return safeTry(async function* () {
    const {array} = yield* readServerState(host, programs)
    if (array !== 'started') {
      return fail('refused', `cannot find the containers and VMs on ${addressOf(host)}: its array is ${array}`, {
        hint: 'Start the array, then run the same command again',
      })
    }

    const [text = ''] = yield* query(SETTINGS, [], host, programs)
    const settings = parseIni(text).get('')!
    const applications = settings.get('DOCKER_ENABLED') === 'yes' ? yield* dockerServices(name, host, programs) : []
    const folder = settings.get('DOMAINDIR') || '/mnt/user/domains'
    const machines = settings.get('SERVICE') === 'enable' ? yield* virtualMachines(name, folder, host, programs) : []
    return ok([{name}, ...applications, ...machines])
  })
}

function dockerServices(
  server: string,
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<Found[], Failure> {
  return safeTry(async function* () {
    const applications = yield* discoverApplications(host, programs)
    const {projects, projectsFolder} = yield* readComposePlugin(host, programs)
    const isPlugin = ({containers}: DiscoveredApplication, {invocation}: PluginProject): boolean =>
      containers[0]?.project === invocation.name
    const others = applications.filter((application) => !projects.some((project) => isPlugin(application, project)))
    const ofPlugin = projects.map((project) => {
      const {folder, name} = project.invocation
      const containers = applications.find((application) => isPlugin(application, project))?.containers ?? []
      return {name, settings: {compose: folder, project: name}, containers}
    })
    // Back up the Compose plugin's projects folder too, so that projects added later are included.
    const isElsewhere = projects.length > 0 && !isWithin(projectsFolder, '/boot')
    const folder = {name: `${server}-compose`, type: 'host', options: {backup_paths: [projectsFolder]}}
    return ok([
      ...[...ofPlugin, ...others].map((application) => dockerService(application)),
      ...(isElsewhere ? [folder] : []),
    ])
  })
}

/** Returns the service that `init` proposes for a container or a Compose project. */
export function dockerService(application: DiscoveredApplication): Found {
  const {containers, name, settings} = application
  const found = toService(application)
  const folder = 'compose' in settings ? settings.compose : undefined
  const mounts = containers.flatMap((container) => container.mounts)
  const foreign = storage
    .sharedMounts(name, mounts)
    .filter((source) => folder === undefined || !isWithin(source, folder))
  const own = mounts.filter(({source}) => !foreign.includes(posix.resolve(source)))
  const hasAppdata = folder !== undefined || hasData({mounts: own})
  // If an Unraid container has no appdata folder, treat its writable bind mounts below /mnt as the container's own
  // data.
  const written = mounts
    .filter(({isReadOnly, type}) => type === 'bind' && !isReadOnly)
    .map(({source}) => posix.resolve(source))
    .filter((source) => isWithin(source, '/mnt') && !storage.isOverview(source))
  const shared = hasAppdata ? foreign : foreign.filter((source) => !written.includes(source))
  const isStateless = !hasAppdata && written.length === 0
  const options = {
    ...found.options,
    ...(containers.length === 0 && {health_checks: []}),
    ...(isStateless && {backup: false}),
    ...(shared.length > 0 && {exclude_mounts: shared}),
  }
  const note = `these mounts are not backed up, because they do not look like application data: ${shared.join(', ')}`
  return {...found, type: 'docker', options, ...(shared.length > 0 && {note})}
}

/**
 * Discovers the VMs on an Unraid server. Each VM's disk folders are saved as its `backup_paths`, so that a restore
 * knows where it may write even after the VM is deleted.
 */
function virtualMachines(
  server: string,
  domainFolder: string,
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<Found[], Failure> {
  return safeTry(async function* () {
    const machines: Found[] = []
    for (const machine of yield* findServices([libvirt], host, programs)) {
      const [disks = ''] = yield* query(DISK_FILES, [machine.name], host, programs)
      const folders = [posix.resolve('/', domainFolder), ...trimmedLines(disks).map((file) => posix.dirname(file))]
      machines.push({...machine, options: {...machine.options, backup_paths: outermost(folders)}})
    }

    // Back up /etc/libvirt too. Unraid mounts libvirt.img there, which holds its list of VM snapshots.
    return ok([...machines, {name: `${server}-libvirt`, type: 'host', options: {backup_paths: ['/etc/libvirt']}}])
  })
}
