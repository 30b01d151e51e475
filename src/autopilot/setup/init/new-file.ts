import {err, ok} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {namedLocalZone} from '../../../domain/time/zone.js'
import {freeSpace} from '../../backup/forecast.js'
import {currentContext} from '../../cli/cluster-context.js'
import {draftText} from '../../config/draft.js'
import {existingText} from '../../config/load.js'
import {checkLinux} from '../../core/programs/system.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {destinationsOf, localFolder} from '../../core/settings/target.js'
import {AutopilotInventory} from '../../platforms/proxmox/discovery.js'
import {prepareDestination} from '../add/destination-check.js'
import {namesFolder} from '../add/destination.js'
import {confirmExistingCopies} from '../add/existing-copies.js'
import {describeUpdateRule} from '../update-rule.js'
import {mailPassword, testChannels} from './alerts.js'
import {chooseBackend} from './backend.js'
import {createTopic, mailChannels} from './choices.js'
import {warnOfSimulator} from './cluster.js'
import {checkDiskSize, CONTAINER_ROOT, diskBytes} from './container-disk.js'
import type {InitContext} from './context.js'
import {destinationChoices, givenPasswords} from './destinations.js'
import {checkDestinations, draftSettings} from './draft.js'
import {blameMounts, excludeMounts, excludeSnapshots, reportLargeMounts} from './exclusions.js'
import type {InitFlags} from './flags.js'
import {draftGuests} from './guests.js'
import {totalBytes, type MeasuredService} from './large-mounts.js'
import {reportRisks} from './risks.js'
import {createFile} from './save.js'
import {findInFolders} from './services.js'
import {setupSummary, writtenOf, type Written} from './summary.js'

/** Drafts, checks and writes a new config file. Returns undefined if the user declines it. */
export async function writeNewFile(
  init: InitContext,
  onHosts: readonly MeasuredService[],
  flags: InitFlags,
): Promise<Written | undefined> {
  const {command, file} = init
  const {environment} = command
  const {except = [], folder: folders = [], updates} = flags
  const diskSize = flags.mount === undefined ? undefined : command.unwrap(diskBytes(flags.mount))
  const mount = flags.mount && `${flags.mount},mp=${CONTAINER_ROOT}`
  const hasRoot = (flags.root ?? mount) !== undefined
  if (folders.length > 0 && !hasRoot) {
    command.fail('usage', '--folder needs a folder to store the backups in', {hint: 'Add e.g. --root /mnt/backups'})
  }

  const found = [...excludeMounts(init, onHosts, flags['exclude-mount']), ...(await findInFolders(init, folders))]
  const hosted = await excludeSnapshots(init, found, flags)
  const context = await currentContext(environment, command.globals.context)
  // Files and hosts can be backed up without Proxmox VE.
  const hasCluster =
    context !== undefined || mount !== undefined || (!init.isAsked && flags.host === undefined && !hasRoot)
  const draft = hasCluster ? await draftGuests(command, await command.use(AutopilotInventory), flags) : undefined

  if (flags.encrypt && flags.backend === 'files') command.fail('usage', '--encrypt needs --backend restic')

  const passwords = {...(await givenPasswords(init, flags)), replaced: existingText(file), environment}
  const unsaved = command.unwrap(destinationChoices(flags, {...passwords, isSaved: false}))
  const {repository, root} = unsaved
  if ((repository ?? passwords.root) !== undefined && flags.backend === 'files') {
    command.fail('usage', '--backend files cannot store backups in a restic repository', {hint: 'Leave --backend out'})
  }

  const storesFiles = hasRoot || hosted.length > 0 || namesFolder(flags['copy-to'])
  const wanted = flags.backend ?? (unsaved.password && 'restic')
  const choice = {...flags, backend: wanted, root, storesFiles, isAsked: init.isAsked, uid: environment.uid}
  // With --mount or on another system, the config file is for the autopilot's container, which has restic.
  const isForContainer = mount !== undefined || checkLinux(command.runtime.platform).isErr()
  const backend = isForContainer ? (wanted ?? 'restic') : await chooseBackend(command, choice, init.programs())

  const choices = {context: context?.name, hosted, mount, backend, except, updates, timeZone: namedLocalZone()}
  const planned = await command.unwrap(draftSettings(init, draft, {...choices, ...unsaved}))
  const warnings = flags['skip-test'] ? [] : await requireDestinations(init, planned, hosted, diskSize)
  warnings.push(...(await confirmCopies(init, planned, flags)))

  const mail = mailChannels(flags, await mailPassword(init, flags), environment)
  const topic = command.unwrap(createTopic(flags, environment))
  const channels = topic === undefined ? mail : [{type: 'ntfy', url_file: topic.file}, ...mail]
  const complete = await command.unwrap(draftSettings(init, draft, {...choices, ...unsaved, channels}))
  await warnOfSimulator(init, complete)
  await testChannels(init, complete, topic)

  await reportRisks(init, complete, draft, except)
  for (const warning of warnings) await command.warning(warning)
  if (updates !== undefined && draft !== undefined) {
    for (const line of await describeUpdateRule(await init.openWith(complete, 'read'))) command.note(line)
  }

  if (init.isAsked) {
    command.note(`\n${setupSummary(complete, draft, updates)}\n`)
    if (!(await command.unwrap(command.prompt.confirm('Save this setup?', '--yes', true)))) return undefined
  } else {
    reportLargeMounts(init, hosted)
  }

  const saved = command.unwrap(destinationChoices(flags, {...passwords, isSaved: true}))
  const text = draftText(draft, {...choices, ...saved, channels})
  const settings = await command.unwrap(init.load({file, text}))
  await createFile(init, text)
  if (!flags['skip-test']) await prepareCopies(init, settings)

  return writtenOf(settings, draft, hosted.length)
}

/**
 * Ends the command if a destination of an unsaved config file is refused. Returns the warnings.
 * @param diskSize the bytes of the disk in `--mount`
 */
async function requireDestinations(
  init: InitContext,
  settings: AutopilotSettings,
  hosted: readonly MeasuredService[],
  diskSize: number | undefined,
): Promise<Prose[]> {
  const fits = diskSize === undefined ? ok() : checkDiskSize(diskSize, totalBytes(hosted))
  const checked = fits.isErr() ? err(fits.error) : await checkDestinations(init, settings)
  if (checked.isOk()) return checked.value

  const folders = compact(destinationsOf(settings).map(({backup}) => localFolder(backup)))
  const free = diskSize === undefined ? await Promise.all(folders.map((folder) => freeSpace(folder))) : [diskSize]
  const failed = blameMounts(init, checked.error, hosted, Math.min(...compact(free)))
  const {hint = 'Fix the cause and try again, or add --skip-test'} = failed
  return init.command.fail({...failed, hint: prose`Nothing was saved. ${hint}`})
}

/** Asks before the default policy is applied to existing copies. Returns the warnings. */
async function confirmCopies(init: InitContext, settings: AutopilotSettings, flags: InitFlags): Promise<string[]> {
  const [copy] = settings.copies
  if (copy === undefined) return []
  if (flags['skip-test']) {
    return [`the default retention policy also applies to any copies that are already in ${copy.name}`]
  }

  const unlisted = await confirmExistingCopies(init.command, await init.openWith(settings, 'read'), copy, {
    advice: prose`To keep more, leave this destination out, and add it later with --keep flags: ${homelab`autopilot add copy`}`,
    isDeployed: flags.mount !== undefined,
    isDryRun: false,
    yes: flags.yes === true,
  })
  return compact([unlisted])
}

/** Marks the disks of the copy destinations, and creates their repositories. A failure only causes a warning. */
async function prepareCopies(init: InitContext, settings: AutopilotSettings): Promise<void> {
  const {command} = init
  for (const copy of settings.copies) {
    const prepared = await prepareDestination(await init.openWith(settings, 'create'), copy)
    if (prepared.isErr()) await command.warning(`cannot store copies in ${copy.name} yet: ${prepared.error.message}`)
  }
}
