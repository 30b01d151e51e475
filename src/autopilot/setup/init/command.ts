import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {Typed} from '../../../cli/ask-missing.js'
import type {Answers, Question} from '../../../cli/terminal/questions.js'
import {EXIT_CODES, type Failure} from '../../../domain/failure.js'
import {byVmid} from '../../../domain/guest.js'
import {shellLine} from '../../../domain/text/shell-words.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import type {Autopilot} from '../../core/autopilot.js'
import {shortageText} from '../../destinations/estimate/capacity.js'
import {StorageEstimates} from '../../destinations/estimate/storage.js'
import {declarationsOf, draftText, inline, type DraftChoices} from '../../config/draft.js'
import {withServices} from '../../config/edit.js'
import {existingText, findAutopilotFile, isDefaultFile, newAutopilotFile} from '../../config/load.js'
import {refreshText} from '../../config/refresh.js'
import {replaceConfig} from '../../config/save.js'
import {AllGuests} from '../../platforms/proxmox/all-guests.js'
import type {FoundService} from '../../platforms/host-kind.js'
import {AutopilotInventory, draftOf, needsOwnBackup, type AutopilotDraft} from '../../platforms/proxmox/discovery.js'
import {uncoveredData} from '../../platforms/uncovered.js'
import {checkLinux} from '../../core/programs/system.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {destinationsOf, isInCluster} from '../../core/settings/target.js'
import {sendTestAlert} from '../add/alert.js'
import {checkDestination, prepareDestination} from '../add/destination-check.js'
import {localPath} from '../add/folders.js'
import {refusalOf} from '../add/questions.js'
import {clusterMismatch, currentContext, type ClusterMismatch} from '../../cli/cluster-context.js'
import {reportSpace, reportUncovered} from '../../cli/output/findings.js'
import {copiesOf, type Topic} from './choices.js'
import {DiscoveryCommand, folderService} from './discovery-command.js'
import {reportGuests} from './guests.js'
import {firstBackupArgs, jobLines} from './jobs.js'
import {newOnHosts} from './new-on-hosts.js'
import {phoneAccessText} from '../install/install.js'
import {nextSteps} from './next-steps.js'
import {offerStorages} from './offer-storage.js'
import type {Written} from './summary.js'
import {spaceFor, type ClusterFacts} from './space.js'
import {askStartPlan, kitLines, runStartPlan, type StartPlan} from './start.js'
import type {AnswerFlags} from './flags.js'

const WITHOUT_CLUSTER =
  'no Proxmox VE cluster is connected, so only folders can be backed up.\nTo include VMs and containers, first run: homelab auth login'

/** Base class for `autopilot init`, the command that creates the config file. */
export abstract class InitCommand extends DiscoveryCommand {
  /** True if the setup wizard ran. The wizard shows a summary before it writes the config file. */
  protected isAsked = false
  protected override readonly needsCurrentFile = true

  private clusterFacts: ClusterFacts | undefined

  /** Returns the questions of the setup wizard. There are none if the config file exists. */
  protected override async questions(typed: Typed): Promise<readonly Question[]> {
    const {flags} = typed
    const file = newAutopilotFile(this.environment, flags['file'] as string | undefined)
    if (flags['yes'] === true || (flags['replace'] !== true && existingText(file) !== undefined)) return []
    const {initQuestions} = await import('./questions.js')
    const context = await currentContext(this.environment, flags['context'] as string | undefined)
    const machine = await this.checkThisMachine()
    if (context === undefined) this.unwrap(machine)
    this.isAsked = true
    if (context === undefined) this.note(WITHOUT_CLUSTER)
    else this.clusterFacts = await this.readClusterFacts(file)
    const questions = initQuestions(this.clusterFacts, typed, this.environment, (answers) =>
      this.refusal(file, answers),
    )
    return machine.isOk() ? questions : questions.filter(({key}) => key !== '?folder')
  }

  /** Checks the destinations that the user has named so far. Returns why one of them cannot be used. */
  private async refusal(file: string, answers: Answers): Promise<string | undefined> {
    const {clusterFacts, environment} = this
    const [typedRoot] = answers['--root'] ?? []
    const root = typedRoot && localPath(typedRoot, environment)
    const passwords = {replaced: existingText(file), isSaved: false, environment}
    const copies = copiesOf({'copy-to': answers['--copy-to']?.[0]}, passwords)
    const machine = await this.checkThisMachine()
    if (machine.isErr() && /^[./~]/.test(answers['--copy-to']?.[0] ?? '')) return refusalOf(machine)
    if (copies.isErr() || answers['--skip-test'] !== undefined) return refusalOf(copies)
    const hosted = (answers['--folder'] ?? []).map((folder) => folderService(localPath(folder, environment)))
    const draft = clusterFacts && draftOf(clusterFacts, answers['--storage']?.[0], [])
    // The backend is chosen later. It changes only the warnings, which are shown after the last question.
    const choices = {hosted, root, backend: 'files', copies: copies.value} as const
    const settings = await this.draftSettings(file, draft, choices)
    return refusalOf(settings.isOk() ? await this.checkDestinations(settings.value) : settings)
  }

  /** Returns the settings of an unsaved config file, with a service for each guest that `guests: all` will add. */
  protected draftSettings(
    file: string,
    draft: AutopilotDraft | undefined,
    choices: DraftChoices,
  ): ResultAsync<AutopilotSettings, Failure> {
    return this.load({file, text: draftText(draft, choices)}).map((settings) => {
      const unlisted = (draft?.services ?? []).filter(({name}) => settings.services.every((own) => own.name !== name))
      const guests = unlisted.map((guest) => ({...guest, backup: true, paths: [], exclude: []}))
      return {...settings, services: [...settings.services, ...guests]}
    })
  }

  /** Ends the command if a destination of an unsaved config file is refused. Returns the warnings. */
  protected async requireDestinations(settings: AutopilotSettings): Promise<string[]> {
    const checked = await this.checkDestinations(settings)
    if (checked.isOk()) return checked.value
    const {hint = 'Fix the cause and try again, or add --skip-test'} = checked.error
    return this.fail({...checked.error, hint: `Nothing was saved. ${hint}`})
  }

  /** Warns about guests and Docker data that an unsaved config file would protect badly, or not at all. */
  protected async reportRisks(
    {services}: AutopilotSettings,
    draft: AutopilotDraft | undefined,
    except: readonly string[],
  ): Promise<void> {
    await reportGuests(this, draft?.services ?? [], draft?.storage)
    if (draft?.storage !== undefined) await this.warnIfNoSpace(draft.storage, except)
    await reportUncovered(this, await uncoveredData(services, this.programs))
  }

  /** Checks each destination of an unsaved config file, and returns the warnings. Fails like `checkDestination`. */
  private async checkDestinations(settings: AutopilotSettings): Promise<Result<string[], Failure>> {
    const autopilot = await this.openWith(settings, 'read')
    this.progress.start('check the destinations')
    const checked = await safeTry(async function* () {
      const warnings: string[] = []
      for (const destination of destinationsOf(settings))
        warnings.push(...(yield* checkDestination(autopilot, destination)))
      return ok(warnings)
    })
    this.progress.stop()
    return checked
  }

  /**
   * Reads the cluster's guests and storages, and estimates how much space the backups would need with the setup
   * wizard's default settings.
   */
  private async readClusterFacts(file: string): Promise<ClusterFacts> {
    const draft = await this.unwrap((await this.use(AutopilotInventory)).draft())
    const {guests, storages} = await this.unwrap((await this.pve()).repository(Inventory).resources())
    for (const line of jobLines(draft)) this.note(line)
    this.progress.start('estimate the size of the backups')
    const settings = await this.unwrap(this.draftSettings(file, draft, {}))
    const own = new Set(draft.services.filter((service) => needsOwnBackup(service)).map(({name}) => name))
    const services = settings.services.filter(({name}) => own.has(name))
    const autopilot = await this.openWith(settings, 'read')
    const {results} = await autopilot.part(StorageEstimates).all(services, {signal: this.signal})
    this.progress.stop()
    return {
      guests: guests.filter(({template}) => !template).sort(byVmid),
      storages: storages.filter(({available, content}) => available && content.includes('backup')),
      best: draft.storage,
      coverage: draft.coverage,
      estimates: results.flatMap((result) => (result.ok ? result.value : [])),
    }
  }

  /**
   * Warns about storages on which the backups will not fit. Does nothing unless the setup wizard ran, because only the
   * wizard estimates backup sizes.
   */
  private async warnIfNoSpace(storage: string | undefined, except: readonly string[]): Promise<void> {
    if (this.clusterFacts === undefined) return
    const {rooms, unknown} = spaceFor(this.clusterFacts, storage, except)
    for (const room of rooms) if (room.missingBytes !== undefined) await this.warning(shortageText(room))
    if (unknown.length > 0)
      await this.warning(
        `cannot tell whether the backups of ${unknown.join(', ')} fit on their storage; to see why, run: homelab autopilot validate --online${this.fileWords}`,
      )
  }

  /**
   * Lists the Docker data that no service backs up, and reports whether the file backups will fit into the backup
   * folder.
   */
  private async reportFileSpace(settings: AutopilotSettings): Promise<void> {
    await reportUncovered(this, await uncoveredData(settings.services, this.programs))
    if (settings.backup.root === undefined) return
    const services = settings.services.filter((service) => service.backup && !isInCluster(service))
    if (services.length === 0) return
    this.progress.start('estimate the size of the file backups')
    const estimates = (await this.openWith(settings, 'read')).part(StorageEstimates)
    const {destinations = []} = await estimates.all(services, {signal: this.signal, isQuick: true})
    this.progress.stop()
    for (const line of await reportSpace(this, destinations)) this.note(line)
  }

  /** Asks for the SMTP password. Returns undefined if a flag names its file, or if the server needs none. */
  protected async mailPassword(given: AnswerFlags): Promise<string | undefined> {
    const {'mail-password-file': file, 'mail-server': server, 'mail-to': to, 'mail-user': user = to, notify} = given
    if (notify !== 'mail') return undefined
    if (server === undefined || to === undefined)
      return this.fail('usage', 'email alerts need --mail-to and --mail-server')
    if (file !== undefined || !this.prompt.possible) return undefined
    const question = `Password of ${user} at ${server} (Enter for none):`
    return (await this.unwrap(this.prompt.secret(question, '--mail-password-file'))).reveal() || undefined
  }

  /** Sends a test alert through each channel of a new config file. A failure only causes a warning. */
  protected async testChannels({channels}: AutopilotSettings, topic: Topic | undefined): Promise<void> {
    if (topic !== undefined && !this.runtime.stderr.isTTY)
      this.note(`install the ntfy app on your phone, and subscribe to the topic in ${topic.file}`)
    for (const channel of channels) {
      const newTopic = channel.type === 'ntfy' ? topic?.url : undefined
      const sent = await sendTestAlert(this, channel, this.programs, {mayAsk: this.isAsked, newTopic})
      if (sent.isOk()) {
        if (!this.isAsked) this.note('a test alert was sent')
      } else if (sent.error.kind === 'interrupted') this.fail(sent.error)
      else await this.warning(`${sent.error.message}. To try again: homelab autopilot notify ${channel.name}`)
    }
  }

  /** Marks the disks of the copy destinations, and creates their repositories. A failure only causes a warning. */
  protected async prepareCopies(settings: AutopilotSettings): Promise<void> {
    for (const copy of settings.copies) {
      const prepared = await prepareDestination(await this.openWith(settings, 'create'), copy)
      if (prepared.isErr()) await this.warning(`cannot store copies in ${copy.name} yet: ${prepared.error.message}`)
    }
  }

  /** Writes a new config file, and keeps a copy of the one that it replaces. */
  protected async create(file: string, text: string): Promise<void> {
    await this.write(file, existingText(file), text)
    await this.usesSimulator(file)
  }

  /**
   * Adds new services to an existing config file, and comments out deleted guests. Returns undefined if the user chose
   * to start over with another cluster.
   */
  protected async refresh(
    file: string,
    before: string,
    hosted: readonly FoundService[],
    mayAsk: boolean,
  ): Promise<Written | undefined> {
    const settings = await this.unwrap(this.load({file}))
    const {context} = this.globals
    const mismatch = await clusterMismatch(this.environment, settings, context)
    if (mismatch !== undefined && (await this.offerSwitch(settings, mismatch, mayAsk))) return undefined
    const autopilot = await this.openWith(settings, 'read')
    const isTrusted = settings.approved !== undefined || isDefaultFile(this.environment, file)
    const missing = await offerStorages(this, autopilot, {mayAsk, isTrusted, context: context ?? settings.context})
    const hasGuests = settings.monitoring.cluster || settings.services.some((service) => isInCluster(service))
    const changes = hasGuests
      ? await this.unwrap((await this.unwrap(autopilot.cluster())).service(AutopilotInventory).changes(settings))
      : {added: [], gone: []}
    const isValid = async (text: string): Promise<boolean> => (await this.load({file, text})).isOk()
    let declared = before
    for (const {entry, section} of declarationsOf(hosted)) declared = withServices(declared, [inline(entry)], section)
    const {added, gone, needed, text} = await refreshText(declared, changes, newOnHosts(settings, hosted), isValid)
    for (const name of needed)
      await this.warning(
        `${name} was deleted from the cluster, but other settings in ${file} still refer to it, e.g. depends_on`,
      )
    await this.write(file, before, text)
    await this.reportFileSpace(await this.unwrap(this.load({file})))
    if (settings.guests === undefined && changes.added.length > 0)
      this.note(`to include new guests automatically, add "guests: all" to ${file}`)
    if (!hasGuests && (await currentContext(this.environment, context)) !== undefined)
      this.note(
        `${file} backs up no VMs or containers; to include those of the current cluster, add "guests: all" to the file`,
      )
    const unchangedSummary =
      mismatch === undefined
        ? `${file} is up to date`
        : `${file} is unchanged, and still backs up ${mismatch.configured}`
    const lines = [
      ...(added.length === 0 ? [] : [`added: ${added.join(', ')}`]),
      ...(gone.length === 0 ? [] : [`commented out the guests that no longer exist: ${gone.join(', ')}`]),
    ]
    const summary = lines.length === 0 ? [unchangedSummary] : [`${file} changed`, ...lines]
    if (missing.length > 0) summary.push(`Backups of guests will fail until you add the storage ${missing.join(', ')}.`)
    return {
      result: {file, added, gone, ...(mismatch !== undefined && {isOtherCluster: true})},
      summary: summary.join('\n'),
    }
  }

  /** Warns if a new config file is for the simulator, although the user has logged in to a real cluster. */
  protected async warnOfSimulator(settings: AutopilotSettings): Promise<void> {
    const mismatch = await clusterMismatch(this.environment, settings, this.globals.context)
    if (mismatch?.context !== undefined) await this.offerSwitch(settings, mismatch, false)
  }

  /**
   * Offers to switch the autopilot to another cluster, and returns true if the user did. Switching needs a new config
   * file, because guests and storages belong to one cluster. Without a terminal, only prints a warning with the command
   * to run.
   */
  private async offerSwitch(
    {file, login}: AutopilotSettings,
    {configured: configuredCluster, context, other: otherCluster}: ClusterMismatch,
    mayAsk: boolean,
  ): Promise<boolean> {
    const problem = `the config file ${file} backs up ${configuredCluster}, not ${otherCluster}`
    const words = ['--replace', ...(context === undefined ? [] : ['--context', context])]
    if (mayAsk && this.prompt.possible) {
      this.note(problem)
      const question = `Switch to ${otherCluster}? This writes a new config file and keeps a copy of the old one.`
      if (await this.unwrap(this.prompt.confirm(question, '--replace', false))) {
        await this.handOver('autopilot:init', [...this.argv, ...words])
        return true
      }
    }

    const typed = this.globals.context
    const typedWords = typed === undefined ? [] : ['--context', typed]
    const hint = `To switch clusters: homelab autopilot init ${shellLine([...words, ...typedWords])}${this.fileWords}`
    // Fail if `--context` selects a different cluster than the config file, because the wrong guests would be added.
    // Only warn if the file sets `hypervisor.host`, since one cluster can have several addresses.
    if (typed !== undefined && login === undefined) this.fail('conflict', problem, {hint})
    await this.warning(`${problem}. ${hint}`)
    return false
  }

  /** Makes the first backup and starts the daemon if the user wants that, and prints the outcome with the next steps. */
  protected async finish(
    {result, summary}: Written,
    flags: {start: boolean; 'first-backup'?: boolean},
    isNew: boolean,
  ): Promise<object> {
    const {fileWords} = this
    const {file} = result
    const settings = await this.unwrap(this.load({file}))
    const autopilot = await this.withAllGuests(await this.openWith(settings, 'read'))
    // Pass `--file` to the follow-up commands if they would otherwise pick a different config file, such as one in the
    // current folder.
    const isFound = findAutopilotFile(this.environment, {file: undefined, onUnapproved() {}}).unwrapOr('') === file
    const fileArgs = isFound ? [] : ['--file', file]
    const backupArgs = await firstBackupArgs(autopilot)
    const setup = {command: this, autopilot, home: this.environment.home, backupArgs, fileArgs, fileWords}
    const daemon = flags.start ? 'install' : undefined
    const firstBackup = flags['first-backup'] ?? (flags.start || undefined)
    const needsDeploy = checkLinux(this.runtime.platform).isErr()
    const plan: StartPlan =
      this.isAsked && !needsDeploy
        ? await askStartPlan(setup, {daemon, firstBackup})
        : {daemon, firstBackup: firstBackup === true, savesKit: false}
    const proof = await runStartPlan(setup, plan)
    const isRunning = autopilot.state.daemons.find() !== undefined || this.deploymentRecord() !== undefined
    const steps = nextSteps(settings, {...plan, backupArgs, isRunning, needsDeploy}, fileWords)
    const isLocal = plan.daemon === 'serve' || (plan.daemon === 'install' && isRunning)
    const phone = isLocal && settings.channels.length > 0 ? [phoneAccessText(this.environment, fileWords)] : []
    const kit = isNew ? ['', ...(await kitLines(setup, plan.savesKit))] : []
    const text = [...proof.failures, summary, ...proof.lines, ...phone, '', ...steps, ...kit].join('\n')
    if (plan.daemon === 'serve') {
      this.note(`${text}\n`)
      await this.handOver('autopilot:serve', fileArgs)
    }

    if (proof.failures.length > 0) this.endWith(EXIT_CODES.partial)
    return this.present({...result, ...proof.fields}, {text, nameKey: 'file'})
  }

  /** Adds the services that `guests: all` stands for. Unlike `open`, it uses the file that `init` has written. */
  private async withAllGuests(autopilot: Autopilot): Promise<Autopilot> {
    const {settings} = autopilot
    if (settings.guests === undefined) return autopilot
    const guests = this.unwrap(await autopilot.part(AllGuests).refresh(await autopilot.cluster(), true))
    return this.openWith(await this.unwrap(this.load({file: settings.file, guests})), 'read')
  }

  private async write(file: string, expected: string | undefined, text: string): Promise<void> {
    const backup = await this.unwrap(replaceConfig(file, {expected, text}, this.runtime.now(), this.environment))
    if (backup !== undefined) this.note(`the previous version is in ${backup}`)
  }
}
