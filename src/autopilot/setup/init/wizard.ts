import type {Typed} from '../../../cli/ask-missing.js'
import type {Answers, Question} from '../../../cli/terminal/questions.js'
import {defined} from '../../../domain/defined.js'
import {byVmid} from '../../../domain/guest.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {freeSpace} from '../../backup/forecast.js'
import {currentContext} from '../../cli/cluster-context.js'
import {existingText} from '../../config/load.js'
import {localPath} from '../../core/programs/paths.js'
import {StorageEstimates} from '../../destinations/estimate/storage.js'
import {AutopilotInventory, draftOf, needsOwnBackup} from '../../platforms/proxmox/discovery.js'
import {namesFolder, parseRoot} from '../add/destination.js'
import {refusalOf} from '../add/questions.js'
import {guestDiskStorages, type DiskFacts} from './container-disk.js'
import type {InitContext} from './context.js'
import {destinationChoices} from './destinations.js'
import {checkDestinations, draftSettings} from './draft.js'
import {fileQuestions} from './file-questions.js'
import type {InitFlags} from './flags.js'
import {jobLines} from './jobs.js'
import {largeMounts, totalBytes, withoutMounts, type MeasuredService} from './large-mounts.js'
import {initQuestions} from './questions.js'
import {findOnHosts, folderService} from './services.js'
import type {SetupFacts} from './space.js'

const WITHOUT_CLUSTER = prose`no Proxmox VE cluster is connected.\nTo include its VMs and containers, first run: ${homelab`auth login`}`
const NO_APPLICATIONS = 'Check that "docker ps" lists your containers for this user, or press Escape to go back'

/** The questions of the setup wizard, and what it has read from the cluster to ask them. */
export interface Wizard {
  readonly questions: readonly Question[]
  readonly clusterFacts: SetupFacts | undefined
  /** Returns the services that the wizard has found on the hosts of `--host`. */
  servicesOn(hosts: readonly string[] | undefined): readonly MeasuredService[]
}

/** Prepares the setup wizard. Ends the command if there is no cluster, and this machine cannot back up files. */
export async function prepareWizard(init: InitContext, typed: Typed): Promise<Wizard> {
  const {command} = init
  const context = await currentContext(command.environment, typed.flags['context'] as string | undefined)
  const machine = await init.checkThisMachine()
  if (context === undefined) {
    command.unwrap(machine)
    command.note(WITHOUT_CLUSTER)
  }

  const clusterFacts = context === undefined ? undefined : await readClusterFacts(init)
  const flags = typed.flags as InitFlags
  // The services of the last scan. The user may go back and choose no host after all.
  let found = command.unwrap(await findOnHosts(init, flags))
  const servicesOn: Wizard['servicesOn'] = (hosts) => (hosts === undefined ? [] : found)
  const chosen = (answers: Answers) => withoutMounts(servicesOn(answers['--host']), answers['--exclude-mount'] ?? [])
  const rootOf = (root: string | undefined) =>
    root === undefined ? undefined : parseRoot(root, command.environment).unwrapOr(undefined)
  const freeIn = async (typedRoot: string | undefined) => {
    const root = rootOf(typedRoot)
    return root?.key === 'root' ? freeSpace(root.address) : undefined
  }

  let freeInRoot = await freeIn(flags.root)

  const canDeploy = clusterFacts !== undefined && clusterFacts.coverage?.isReadOnly !== true
  const files = fileQuestions({
    environment: command.environment,
    hasCluster: clusterFacts !== undefined,
    canRunHere: machine.isOk(),
    disk: canDeploy ? await readDiskFacts(init, (answers) => totalBytes(chosen(answers))) : undefined,
    async scan(host) {
      const scanned = await findOnHosts(init, {...flags, host: [host]})
      found = scanned.unwrapOr([])
      return refusalOf(scanned) ?? (found.length === 0 ? NO_APPLICATIONS : undefined)
    },
    largeMounts: (answers) => largeMounts(chosen(answers), answers['--root'] && freeInRoot),
    async folderRefusal(answers) {
      freeInRoot = await freeIn(answers['--root']?.[0])
      return refusal(init, clusterFacts, answers, [])
    },
    refusal: (answers) => refusal(init, clusterFacts, answers, chosen(answers)),
  })
  const questions = initQuestions(
    clusterFacts,
    typed,
    files,
    (answers) => refusal(init, clusterFacts, answers, chosen(answers)),
    (root) => rootOf(root)?.repository !== undefined,
  )
  return {questions, clusterFacts, servicesOn}
}

async function readDiskFacts({command}: InitContext, neededBytes: DiskFacts['neededBytes']): Promise<DiskFacts> {
  const pve = await command.pve()
  const {guests, storages} = await command.unwrap(pve.repository(Inventory).resources())
  const withoutTemplates = guests.filter(({template}) => !template)
  return {storages, neededBytes, guestDisks: () => guestDiskStorages(pve, withoutTemplates)}
}

/**
 * Reads the cluster's guests and storages, and estimates how much space the backups would need with the setup
 * wizard's default settings.
 */
async function readClusterFacts(init: InitContext): Promise<SetupFacts> {
  const {command} = init
  const draft = await command.unwrap((await command.use(AutopilotInventory)).draft())
  const {guests, storages} = await command.unwrap((await command.pve()).repository(Inventory).resources())
  for (const line of jobLines(draft)) command.note(line)

  command.progress.start('estimate the size of the backups')
  const settings = await command.unwrap(draftSettings(init, draft, {}))
  const own = new Set(draft.services.filter((service) => needsOwnBackup(service)).map(({name}) => name))
  const services = settings.services.filter(({name}) => own.has(name))
  const autopilot = await init.openWith(settings, 'read')
  const {results} = await autopilot.part(StorageEstimates).all(services, {signal: command.signal})
  command.progress.stop()

  return {
    guests: guests.filter(({template}) => !template).sort(byVmid),
    storages: storages.filter(({available, content}) => available && content.includes('backup')),
    best: draft.storage,
    coverage: draft.coverage,
    estimates: results.filter((result) => result.ok).map(({value}) => value),
  }
}

/** Checks the destinations that the user has named so far. Returns why one of them cannot be used. */
async function refusal(
  init: InitContext,
  clusterFacts: SetupFacts | undefined,
  answers: Answers,
  onHosts: readonly MeasuredService[],
): Promise<string | undefined> {
  const {command, file} = init
  const {environment} = command
  const flags = defined({
    root: answers['--root']?.[0],
    'copy-to': answers['--copy-to']?.[0],
    'environment-file': answers['--environment-file']?.[0],
  })
  const passwords = {replaced: existingText(file), isSaved: false, environment}
  const destinations = destinationChoices(flags, passwords)

  const machine = await init.checkThisMachine()
  const copiesToFolder = namesFolder(answers['--copy-to']?.[0])
  if (copiesToFolder && answers['--mount'] !== undefined) {
    return 'The container cannot see folders on this machine. Enter a server'
  }

  if (copiesToFolder && machine.isErr()) return refusalOf(machine)
  if (destinations.isErr() || answers['--skip-test'] !== undefined) return refusalOf(destinations)

  const folders = (answers['--folder'] ?? []).map((folder) => folderService(localPath(folder, environment)))
  const draft = clusterFacts && draftOf(clusterFacts, (answers['--storage'] ?? answers['--fallback-storage'])?.[0], [])
  // The backend is chosen later. It changes only the warnings, which are shown after the last question.
  const backend = destinations.value.password === undefined ? 'files' : 'restic'
  const choices = {...destinations.value, hosted: [...onHosts, ...folders], backend} as const
  const settings = await draftSettings(init, draft, choices)
  return refusalOf(settings.isOk() ? await checkDestinations(init, settings.value) : settings)
}
