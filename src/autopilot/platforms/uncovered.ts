import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {trimmedLines} from '../../domain/text/lines.js'
import type {UncoveredData, UncoveredItem} from '../core/drivers/source.js'
import {isWithin} from '../core/programs/paths.js'
import type {Programs} from '../core/programs/program.js'
import {addressOf, hostSetting, type RemoteHost} from '../core/programs/remote-host.js'
import {validName} from '../core/settings/known-guest.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {inspectVolumes, readApplication, readVolumes} from './docker/application.js'
import {isSystemPath, type Container} from './docker/compose/types.js'
import {runDocker} from './docker/containers.js'
import {discoverApplications} from './docker/discovery.js'
import {nonEmptyPaths} from './files/has-data.js'

/**
 * Matches Docker volumes that need no backup: anonymous volumes left by deleted containers, and the `docker buildx`
 * cache.
 */
const THROWAWAY_VOLUME = /^(?:[\da-f]{64}$|buildx_buildkit_)/

/** A Compose project, container or volume that may lack a backup, with the service settings that would back it up. */
interface Candidate {
  readonly title: string
  readonly name: string
  readonly settings: object
  readonly paths: readonly string[]
}

/**
 * Finds Docker data that no service backs up, on each host that has a Docker service. Never fails.
 * @param searched only the hosts of these services are contacted
 */
export async function uncoveredData(
  services: readonly ServiceSettings[],
  programs: Programs,
  searched = services,
): Promise<UncoveredData[]> {
  const hosts = new Map(services.filter(({type}) => type === 'docker').map(({host}) => [addressOf(host), host]))
  const names = new Set(services.map(({name}) => name))
  const found: UncoveredData[] = []
  for (const [address, host] of hosts) {
    const hosted = services.filter((service) => addressOf(service.host) === address)
    const isSearched = searched.some((service) => service.type === 'docker' && addressOf(service.host) === address)
    const candidates = isSearched ? (await uncoveredOn(host, hosted, programs)).unwrapOr(undefined) : undefined
    found.push({host: address, items: candidates?.map((candidate) => withConfigLine(candidate, host, names))})
  }

  return found
}

function uncoveredOn(
  host: RemoteHost | undefined,
  services: readonly ServiceSettings[],
  programs: Programs,
): ResultAsync<Candidate[], Failure> {
  return safeTry(async function* () {
    const covered = yield* coveredBy(services, programs)
    const platform = services.find((service) => service.platform !== undefined)?.platform
    const canonical = (path: string): string => platform?.canonicalPath(path) ?? path
    const applications = yield* discoverApplications(host, programs)
    const names = trimmedLines(yield* await runDocker('docker volume ls --quiet', [], host, programs))
    const volumes = yield* await inspectVolumes(names, host, programs)

    const ofContainers = applications
      .filter(({containers}) => !containers.some(({id}) => covered.containers.has(id)))
      .map(({containers, name, settings}) => {
        const mounts = containers.flatMap((container) => container.mounts)
        const shared = platform?.sharedMounts(name, mounts) ?? []
        return {
          title: 'container' in settings ? `container ${name}` : `Compose project ${name}`,
          name,
          settings: {type: 'docker', ...settings, ...(shared.length > 0 && {exclude_mounts: shared})},
          paths: mounts
            .filter(({isReadOnly, type}) => !isReadOnly && type !== 'tmpfs')
            .map((mount) => volumes.find((volume) => volume.name === mount.volume)?.path ?? mount.source),
        }
      })
    const claimed = new Set(ofContainers.flatMap(({paths}) => paths))
    const ofVolumes = volumes
      .filter(({name, path}) => !claimed.has(path) && !THROWAWAY_VOLUME.test(name))
      .map(({name, path}) => ({
        title: `volume ${name}`,
        name,
        settings: {type: 'generic', backup_paths: [path]},
        paths: [path],
      }))

    const candidates = [...ofContainers, ...ofVolumes]
    const unsaved = candidates
      .flatMap(({paths}) => paths)
      .filter(
        (path) =>
          path !== '' &&
          !isSystemPath(path) &&
          !covered.paths.some((root) => isWithin(canonical(path), canonical(root))),
      )
    const withData = yield* nonEmptyPaths([...new Set(unsaved)], host, programs, true)
    return ok(candidates.filter(({paths}) => paths.some((path) => withData.includes(path))))
  })
}

/**
 * Returns the container IDs and paths that belong to configured services. This includes services with `backup: false`,
 * because the user chose not to back them up.
 */
function coveredBy(
  services: readonly ServiceSettings[],
  programs: Programs,
): ResultAsync<{containers: ReadonlySet<string>; paths: readonly string[]}, Failure> {
  return safeTry(async function* () {
    const containers: Container[] = []
    const paths = services.flatMap((service) => service.paths)
    for (const service of services.filter(({type}) => type === 'docker')) {
      const read = await readApplication(service, programs)
      if (read.isErr() && read.error.kind === 'not-found') continue

      const application = yield* read
      containers.push(...application.containers)
      // Do not count a service's excluded mounts as backed up. For example, a file manager may mount all other
      // applications' data, but leave it out of its own backup.
      const sources = application.containers.flatMap(({mounts}) => mounts.map(({source}) => source))
      paths.push(...sources.filter((source) => service.excludedMounts?.includes(source) !== true))
      paths.push(...(yield* await readVolumes(application, programs)).map(({path}) => path))
      if (application.invocation !== undefined) paths.push(application.invocation.folder)
    }

    return ok({
      containers: new Set(containers.map(({id}) => id)),
      paths: paths.filter((path) => path !== '' && !isSystemPath(path)),
    })
  })
}

function withConfigLine(candidate: Candidate, host: RemoteHost | undefined, taken: Set<string>): UncoveredItem {
  const plain = validName(candidate.name, 'docker')
  let name = plain
  for (let count = 2; taken.has(name); count++) name = `${plain}-${count}`

  taken.add(name)
  const fields = Object.entries({name, ...candidate.settings, ...defined({host: host && hostSetting(host)})})
  // Write the values as JSON, which is valid YAML, and drop the quotes around plain words.
  const values = fields.map(
    ([key, value]) => `${key}: ${JSON.stringify(value).replace(/^"([a-z/][\w/.@-]*)"$/i, '$1')}`,
  )
  return {title: candidate.title, line: `- {${values.join(', ')}}`}
}
