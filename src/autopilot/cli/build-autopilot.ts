import path from 'node:path'
import type {Result} from 'neverthrow'
import {TestFiles} from '../../cli/backup-test/history.js'
import type {BaseCommand} from '../../cli/base-command.js'
import {hintsFor} from '../../cli/connect.js'
import {Hints} from '../../cli/output/hints.js'
import {createTiming} from '../../cli/process/environment.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {Prose} from '../../domain/text/advice.js'
import type {Pve} from '../../repositories/pve.js'
import {hasSeveralDatabases} from '../config/database-file.js'
import {destinationsFile, isDefaultFile, signingKeyFile} from '../config/load.js'
import type {ParsedConfigs} from '../config/own-secrets.js'
import {Autopilot, type FolderUse, type Installation} from '../core/autopilot.js'
import {programEnvironment, storageVariables} from '../core/programs/environment.js'
import {addressesOf} from '../core/programs/lookup.js'
import {Programs, type ProcessGroupListener} from '../core/programs/program.js'
import {SshConnections} from '../core/programs/ssh-connections.js'
import {Views} from '../core/programs/views.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {withConfigFile} from '../core/settings/suggested-commands.js'
import {isInCluster} from '../core/settings/target.js'
import {Catalog} from '../core/state/catalog.js'
import {HealthRecords} from '../core/state/health-records.js'
import {AutopilotState} from '../core/state/state.js'
import {trackTrial} from '../core/state/trial.js'
import {Outbox} from '../notifications/outbox.js'
import {WIRING} from '../wiring.js'
import {clusterContext, contextWithoutSecrets, simulatorOf} from './cluster-context.js'
import {nodeRouteOf} from './node-route.js'
import {transferLines, transferStep} from './output/transfers.js'
import {isSimulated, simulatedHosts} from './simulation.js'
import {stateFolderOf, type StateDatabases} from './state-databases.js'

/** The parts that all autopilots of one command share. */
interface CommandParts {
  readonly databases: StateDatabases
  readonly parsedConfigs: ParsedConfigs
  readonly onProcessGroup: ProcessGroupListener | undefined
  connect(settings: AutopilotSettings): Promise<Result<Pve, Failure>>
}

/** Builds the autopilot of a config file. Ends the command if the state database cannot be opened. */
export async function buildAutopilot(
  command: BaseCommand,
  settings: AutopilotSettings,
  folderUse: FolderUse,
  parts: CommandParts,
): Promise<Autopilot> {
  const {environment, runtime} = command
  const stateFolder = stateFolderOf(settings, environment)
  const contextOf = (current: AutopilotSettings) => clusterContext(environment, current, command.globals.context)
  const {catalogDatabase, database} = command.unwrap(await parts.databases.of(settings))
  const timing = createTiming(runtime)
  let isSimulator = await usesSimulator(command, settings)
  // Keep the latest cluster connection, to check later whether the cluster is simulated. A simulator behind a
  // forwarded port is only recognized after connecting.
  let latest: Pve | undefined
  const simulation = () => (isSimulator || latest?.simulatesHosts === true ? hosts : undefined)
  const hosts = simulatedHosts(() => autopilot.cluster())
  const simulator = await simulatorOf(environment, settings, command.globals.context)

  const onWarning = (text: Prose): void => void command.warning(text)
  const variables = programEnvironment(runtime.env, settings.environment)
  const programs = new Programs(variables, {
    connections: sharedConnections(command, variables),
    signal: command.signal,
    timeoutMs: settings.programMs,
    simulation,
    memory: {folder: stateFolder, results: new Map()},
    onWarning,
    onProcessGroup: parts.onProcessGroup,
  })
  const {lastWork} = command.interruption
  command.interruption.lastWork = async () => void (await Promise.all([lastWork(), programs.finished()]))
  const catalog = new Catalog(catalogDatabase, () => timing.now())
  const flags = command.globals as {readonly 'poll-interval'?: number}
  const customFile = isDefaultFile(environment, settings.file) ? undefined : settings.file
  const hints = (await contextHints(command, settings)).with((words) => withConfigFile(words, customFile))
  const ssh = async () => (await contextOf(settings)).unwrapOr({ssh: undefined}).ssh
  const login = async (): Promise<string> => {
    const found = (await contextOf(settings)).unwrapOr(undefined)?.login
    return found?.kind === 'token' ? found.id : (found?.username ?? '')
  }

  const autopilot: Autopilot = new Autopilot({
    ...WIRING,
    ...(await backupTests(command, settings)),
    settings,
    folderUse,
    programs,
    timing,
    signal: command.signal,
    adaptAdvice: (text) => hints.adapt(text),
    cacheFolder: path.join(command.config.cacheDir, 'autopilot'),
    stateFolder,
    sharesStateFolder: hasSeveralDatabases(environment, stateFolder),
    progressFolder: path.join(stateFolder, 'progress'),
    onProgress: (transfers) => {
      const {columns = 80, isTTY} = runtime.stderr
      if (isTTY) command.progress.details(transferLines(transfers, columns))
      else for (const transfer of transfers) command.progress.update(transferStep(transfer))
    },
    storageVariables: storageVariables(runtime.env),
    // Keep the backup signing key outside the state folder. If that folder is lost, the key is needed to rebuild it
    // from the signed backups.
    keyFile: signingKeyFile(environment, settings.file),
    ownSecrets: async () =>
      (await import('../config/own-secrets.js')).ownSecrets(settings, environment, parts.parsedConfigs),
    destinationsFile: destinationsFile(environment, settings.file),
    bundle: async (current, destination) => {
      const {collectBundle} = await import('../restore/bundle/collect.js')
      const cluster = (await contextOf(current.settings)).unwrapOr(undefined)
      return collectBundle(current, destination, environment, cluster)
    },
    state: new AutopilotState(database, () => timing.now(), process.pid),
    health: new HealthRecords(database),
    catalog,
    connect: async () =>
      (await parts.connect(settings)).andTee((pve) => {
        isSimulator ||= latest?.simulatesHosts === true
        latest = pve
      }),
    login,
    ssh,
    nodeRoute: nodeRouteOf(runtime, {login, ssh}),
    ...(runtime.usesDns && {addressesOf}),
    auditIgnore: async () => (await contextOf(settings)).unwrapOr(undefined)?.auditIgnore,
    onWarning,
    waitOptions: (timeout) => command.waitOptions({...flags, timeout}),
  })
  command.onClose(() => autopilot.part(Views).closeAll())
  if (simulator.isOk()) {
    const onHosts = settings.services.filter((service) => !isInCluster(service)).map(({name}) => name)
    trackTrial(catalogDatabase, onHosts, simulator.value, timing.now(), (simulated, since) => {
      for (const service of simulated) autopilot.ledger.forgetService(service)

      autopilot.part(Outbox).discard(simulated, since)
    })
  }

  if (parts.databases.takeRebuild()) await expectCopyDisks(autopilot)

  return autopilot
}

/** Returns SSH connections that end with the command. OpenSSH for Windows cannot share connections. */
export function sharedConnections(
  command: BaseCommand,
  variables: ReturnType<typeof programEnvironment>,
): SshConnections | undefined {
  if (command.runtime.platform === 'win32') return undefined

  const connections = new SshConnections(variables)
  command.onClose(() => connections.close())
  return connections
}

/** Returns hints whose commands select the cluster that this command uses. */
export async function contextHints(
  {environment, globals, runtime}: BaseCommand,
  {context}: AutopilotSettings,
): Promise<Hints> {
  const {context: typed = context} = globals
  if (typed === context) return hintsFor(runtime.platform, environment, typed)
  return new Hints(runtime.platform, typed, {overridesAutopilot: true})
}

/** Returns what the autopilot shares with `backup test`, or nothing if it has no cluster. */
async function backupTests(
  {environment, globals, runtime}: BaseCommand,
  settings: AutopilotSettings,
): Promise<Pick<Installation, 'renderTestReport' | 'testRecord'>> {
  const found = await contextWithoutSecrets(environment, settings, globals.context)
  if (found.isErr()) return {}

  const {endpoints, name} = found.value
  return {
    testRecord: new TestFiles(environment, endpoints),
    renderTestReport: async (tests, audit) => {
      const {reportHtml} = await import('../../cli/backup-test/report.js')
      return reportHtml(tests, {...audit, cluster: name, now: runtime.now()})
    },
  }
}

/**
 * True if this config file runs against the cluster simulator. A config file without a Proxmox cluster is simulated
 * only if `--context` selects the simulator.
 */
async function usesSimulator(
  {environment, globals}: BaseCommand,
  {context, file, login, monitoring, services}: AutopilotSettings,
): Promise<boolean> {
  const typed = globals.context
  if (!monitoring.cluster && typed === undefined && !services.some((service) => isInCluster(service))) return false

  // Leave out the password, because reading it may run a command. It is not needed to tell a simulated cluster from a
  // real one.
  const cluster = {file, ...defined({context, login: login && {endpoints: login.endpoints}})}
  const found = await clusterContext(environment, cluster, typed)
  return isSimulated(found.unwrapOr(undefined), environment, file)
}

/** Blocks copies to unmarked folders. The primary destination is left out, so that new backups are still made. */
async function expectCopyDisks(autopilot: Autopilot): Promise<void> {
  const {expectMarker} = await import('../destinations/marker.js')
  const {RepositoryFolder} = await import('../destinations/restic/folder.js')
  for (const {backup} of autopilot.settings.copies) {
    const root = RepositoryFolder.of(backup)?.root
    if (root !== undefined) expectMarker(root, autopilot)
  }
}
