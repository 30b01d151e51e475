import {err, ok, type Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {formatSize} from '../../../domain/text/size.js'
import {databaseLines} from '../../cli/output/databases.js'
import {simulatedHosts} from '../../cli/simulation.js'
import {draftText, servicesOnHosts} from '../../config/draft.js'
import {existingText} from '../../config/load.js'
import {isWithin, localPath} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {checkTar} from '../../core/programs/system.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {measureApplication, type ApplicationSize} from '../../platforms/docker/sizes.js'
import {esxiLogin, type EsxiFlags} from '../../platforms/esxi/login.js'
import {withConfinement} from '../../platforms/files/confinement/confinement.js'
import type {FoundService, HostSetup} from '../../platforms/host-kind.js'
import {kindOf} from '../../platforms/service-kinds.js'
import {checkReadable} from '../add/folders.js'
import {serviceName} from '../add/service-command.js'
import {findSnapshotFolders} from '../add/snapshots.js'
import {keepSecret} from './choices.js'
import {usesSimulator} from './cluster.js'
import type {InitContext} from './context.js'
import {proposeDatabases} from './databases.js'
import type {InitFlags} from './flags.js'
import type {MeasuredService} from './large-mounts.js'

const MAY_PAUSE =
  'a backup may pause containers for some seconds, to copy files that keep changing. To prevent that, set "auto_pause: false" for a service'

/** Discovers and lists the services on the hosts given with `--host`. Fails like `servicesOnHosts`. */
export async function findOnHosts(
  init: InitContext,
  flags: InitFlags,
): Promise<Result<readonly MeasuredService[], Failure>> {
  const {command, file} = init
  const hosts = flags.host ?? []
  const configFile = {file, uid: command.environment.uid}
  const isSimulator = hosts.length > 0 && (await usesSimulator(init))
  const simulated = isSimulator ? simulatedHosts(async () => ok(await command.pve())) : undefined
  const programs = init.programs().withSimulation(() => simulated)

  const setup = await hostSetup(init, hosts.length > 0 && !flags.replace, flags)
  if (hosts.length > 0) command.progress.start(`search ${hosts.join(', ')} for services`)

  const found = await servicesOnHosts(hosts, programs, configFile, setup)
  command.progress.stop()
  if (found.isErr()) return err(found.error)

  for (const [host, services] of found.value) {
    if (services.length === 0) command.note(`no Compose projects, Docker containers or libvirt VMs found on ${host}`)
  }

  const services = await inspectServices(init, [...found.value.values()].flat(), programs)
  if (services.some(({options, type}) => type === 'docker' && options?.['backup'] !== false)) command.note(MAY_PAUSE)

  return ok(services)
}

/** Returns a service for each folder given with `--folder`. Exits with an error if a folder cannot be read. */
export async function findInFolders(init: InitContext, typed: readonly string[]): Promise<readonly MeasuredService[]> {
  const {command} = init
  const folders = [...new Set(typed.map((folder) => localPath(folder, command.environment)))]
  for (const folder of folders) {
    const warnings = await command.unwrap(checkReadable(folder, undefined, init.programs()))
    for (const warning of warnings) await command.warning(warning)
  }

  const found = folders.map((folder) => folderService(folder))
  return inspectServices(init, found, init.programs())
}

/** Returns the service that backs up a folder on this machine, given by its absolute path. */
export function folderService(folder: string): FoundService {
  return {type: 'generic', name: serviceName(folder), settings: {backup_paths: [folder]}}
}

/**
 * Prepares the ESXi logins for service discovery.
 * @param usesFile true to reuse the logins in the config file, if it exists
 */
async function hostSetup(init: InitContext, usesFile: boolean, flags: EsxiFlags): Promise<HostSetup> {
  const {command, file} = init
  const {environment, prompt, runtime, signal} = command
  const existing = usesFile && existingText(file) !== undefined ? await command.unwrap(init.load({file})) : undefined
  const hosts = [...(existing?.esxiHosts ?? [])]
  const note = (text: string): void => command.note(text)
  const keep = (name: string, value: string): string => keepSecret(name, value, environment)
  return {
    clock: runtime,
    signal,
    esxiLogin(target) {
      // The login may ask questions, which the spinner would erase.
      command.progress.stop()
      const login = esxiLogin(target, {environment, flags, hosts, note, prompt, signal, keepSecret: keep})
      return login.andTee(() => command.progress.start(`search ${target} for VMs`))
    },
    note: (text) => command.note(text),
    warn: (text) => command.warning(text),
  }
}

/**
 * Prints the size and databases of each service. If a database cannot be dumped, adds the setting that pauses its
 * service during backups. Exits with an error if a service's host lacks GNU tar.
 */
async function inspectServices(
  init: InitContext,
  hosted: readonly FoundService[],
  programs: Programs,
): Promise<MeasuredService[]> {
  const {file} = init
  if (hosted.length === 0) return []

  const draft = await init.load({file, text: draftText(undefined, {hosted, root: '/'})})
  const completed: MeasuredService[] = []
  for (const [index, found] of hosted.entries()) {
    const service = draft.unwrapOr(undefined)?.services[index]
    if (service === undefined) {
      if (found.note !== undefined) init.command.note(`${found.name}: ${found.note}`)

      completed.push(found)
    } else {
      completed.push(await withConfinement(service, programs, (own) => inspectService(init, found, service, own)))
    }
  }

  return completed
}

async function inspectService(
  init: InitContext,
  found: FoundService,
  service: ServiceSettings,
  programs: Programs,
): Promise<MeasuredService> {
  const {command} = init
  const hasRemoteFiles = service.host !== undefined && kindOf(service).layout !== undefined
  if (hasRemoteFiles) command.unwrap(await checkTar(programs, service.host))

  command.progress.start(`look for databases in ${found.name}`)
  const proposal = await proposeDatabases(service, programs)
  const snapshotFolders = await findSnapshotFolders(service, programs)
  command.progress.stop()
  if (proposal.isErr()) await command.warning(proposal.error.message)

  const {folders = [], isPaused = false, plans = []} = proposal.unwrapOr(undefined) ?? {}
  const size = await reportSize(init, service, folders, programs)
  if (found.note !== undefined) command.note(`${service.name}: ${found.note}`)

  for (const line of databaseLines(service.name, plans)) command.note(line)

  return {...found, size, snapshotFolders, ...(isPaused && {consistency: 'pause'})}
}

/** Measures a Docker application, and prints its size. Mounts with a database are never offered for exclusion. */
async function reportSize(
  {command}: InitContext,
  service: ServiceSettings,
  databaseFolders: readonly string[],
  programs: Programs,
): Promise<ApplicationSize | undefined> {
  if (service.type !== 'docker' || !service.backup) return undefined

  command.progress.start(`measure ${service.name}`)
  const size = await measureApplication(service, programs).unwrapOr(undefined)
  command.progress.stop()
  command.note(`${service.name}: ${size === undefined ? 'size unknown' : formatSize(size.sizeBytes)}`)
  if (size === undefined) return undefined

  const mounts = size.mounts.filter(({realPath}) => !databaseFolders.some((folder) => isWithin(folder, realPath)))
  return {...size, mounts}
}
