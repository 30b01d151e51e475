import {Flags, type Interfaces} from '@oclif/core'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'

import {currentContext, clusterMismatch, type ClusterMismatch} from '../../autopilot/cli/cluster-context.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {databaseLines} from '../../autopilot/cli/output/databases.js'
import {reportSpace, reportUncovered} from '../../autopilot/cli/output/findings.js'
import {isSimulated, simulatedHosts} from '../../autopilot/cli/simulation.js'
import {draftText, declarationsOf, inline, servicesOnHosts, type DraftChoices} from '../../autopilot/config/draft.js'
import {withServices} from '../../autopilot/config/edit.js'
import {existingText, findAutopilotFile, isDefaultFile} from '../../autopilot/config/load.js'
import {refreshText} from '../../autopilot/config/refresh.js'
import {replaceConfig} from '../../autopilot/config/save.js'
import type {Autopilot} from '../../autopilot/core/autopilot.js'
import {localPath} from '../../autopilot/core/programs/paths.js'
import type {Programs} from '../../autopilot/core/programs/program.js'
import {checkLinux, checkTar} from '../../autopilot/core/programs/system.js'
import type {AutopilotSettings} from '../../autopilot/core/settings/settings.js'
import {destinationsOf, isInCluster} from '../../autopilot/core/settings/target.js'
import {shortageText} from '../../autopilot/destinations/estimate/capacity.js'
import {StorageEstimates} from '../../autopilot/destinations/estimate/storage.js'
import {esxiLogin, type EsxiFlags} from '../../autopilot/platforms/esxi/login.js'
import type {FoundService, HostSetup} from '../../autopilot/platforms/host-kind.js'
import {AllGuests} from '../../autopilot/platforms/proxmox/all-guests.js'
import {
  AutopilotInventory,
  draftOf,
  needsOwnBackup,
  type AutopilotDraft,
} from '../../autopilot/platforms/proxmox/discovery.js'
import {kindOf} from '../../autopilot/platforms/service-kinds.js'
import {uncoveredData} from '../../autopilot/platforms/uncovered.js'
import {sendTestAlert} from '../../autopilot/setup/add/alert.js'
import {checkDestination, prepareDestination} from '../../autopilot/setup/add/destination-check.js'
import {checkReadable} from '../../autopilot/setup/add/folders.js'
import {refusalOf} from '../../autopilot/setup/add/questions.js'
import {serviceName} from '../../autopilot/setup/add/service-command.js'
import {chooseBackend} from '../../autopilot/setup/init/backend.js'
import {
  copiesOf,
  createTopic,
  mailChannels,
  rootPassword,
  keepSecret,
  type Topic,
} from '../../autopilot/setup/init/choices.js'
import {proposeDatabases} from '../../autopilot/setup/init/databases.js'
import {fileToWrite} from '../../autopilot/setup/init/file.js'
import {
  answerFlags,
  esxiFlags,
  handlesFilesHere,
  startFlags,
  type AnswerFlags,
} from '../../autopilot/setup/init/flags.js'
import {draftGuests, reportGuests} from '../../autopilot/setup/init/guests.js'
import {firstBackupArgs, jobLines} from '../../autopilot/setup/init/jobs.js'
import {newOnHosts} from '../../autopilot/setup/init/new-on-hosts.js'
import {nextSteps} from '../../autopilot/setup/init/next-steps.js'
import {offerStorages} from '../../autopilot/setup/init/offer-storage.js'
import {spaceFor, type ClusterFacts} from '../../autopilot/setup/init/space.js'
import {askStartPlan, kitLines, runStartPlan, type StartPlan} from '../../autopilot/setup/init/start.js'
import {setupSummary, writtenOf, type Written} from '../../autopilot/setup/init/summary.js'
import {phoneAccessText} from '../../autopilot/setup/install/install.js'
import type {Typed} from '../../cli/ask-missing.js'
import {loadContext} from '../../cli/connect.js'
import {textsFlag} from '../../cli/flags.js'
import type {Answers, Question} from '../../cli/terminal/questions.js'
import {EXIT_CODES, type Failure} from '../../domain/failure.js'
import {byVmid} from '../../domain/guest.js'
import {homelab, joinProse, prose, type Prose} from '../../domain/text/advice.js'
import {namedLocalZone} from '../../domain/time/zone.js'
import {Inventory} from '../../services/lookup/inventory.js'

type InitFlags = Interfaces.InferredFlags<typeof AutopilotInit.flags>

const WITHOUT_CLUSTER = prose`no Proxmox VE cluster is connected, so only folders can be backed up.\nTo include VMs and containers, first run: ${homelab`auth login`}`

type HostFlags = EsxiFlags & Partial<Pick<InitFlags, 'replace'>>

/** Returns the service that backs up a folder on this machine, given by its absolute path. */
function folderService(folder: string): FoundService {
  return {type: 'generic', name: serviceName(folder), settings: {backup_paths: [folder]}}
}

export default class AutopilotInit extends AutopilotCommand {
  static override summary = 'Create or update the autopilot config file.'
  static override description = [
    'In a terminal, a setup wizard asks about guests, folders, alerts, updates, copies and encryption. It checks each destination, and shows a summary before it saves. It then makes a first backup, starts the autopilot as a service, and offers the recovery kit. Without a terminal, those steps need --start. The exit code is 9 if one of them fails.',
    'By default, the autopilot backs up every VM and container except templates, including guests that you create later. Without Proxmox VE, the wizard asks only about folders; in a script, use --root with --folder or --host.',
    'Guests in a Proxmox backup job get no second backup: the autopilot watches and tests the ones that the job makes. Guests that a job excludes are only monitored.',
    'Backups of files go to a restic repository, which stores only changes. If restic is missing, the wizard offers to install it. Without it, the autopilot writes one full archive per backup.',
    'If a config file is already in use, also in /etc/homelab-autopilot or in an approved project, the command adds newly found services to it and comments out deleted guests. Your own settings and comments are kept. To start over, for example with a different cluster, use --replace. If the cluster has no storage for proxmox_backup_server or direct_storage in the config file, the command offers to add one. With --yes or without a terminal, it only prints the command that does so.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    {
      description: 'Create the config file without prompts',
      command: '<%= config.bin %> <%= command.id %> --yes --fallback-storage nas --notify phone',
    },
    {
      description: 'Back up a folder without Proxmox VE, and start the autopilot',
      command: '<%= config.bin %> <%= command.id %> --yes --folder /srv/photos --root /mnt/backups --start',
    },
    '<%= config.bin %> <%= command.id %> --host root@docker1 --host localhost',
    '<%= config.bin %> <%= command.id %> --host esxi:esx1.lan --root /mnt/backups',
    '<%= config.bin %> <%= command.id %> --file ./homelab-autopilot.yaml',
  ]
  static override flags = {
    ...answerFlags,
    host: textsFlag(
      'Add the Compose projects, Docker containers and libvirt VMs found on this SSH host. Pass localhost to scan this machine, or esxi:[USER@]ADDRESS for the VMs of an ESXi host. Can be repeated.',
      'HOST',
    ),
    ...esxiFlags,
    ...startFlags,
    'skip-test': Flags.boolean({description: 'Do not check the destinations, for example while a server is offline.'}),
    replace: Flags.boolean({
      description: 'Write a new autopilot config file for the current cluster, and keep a copy of the old file.',
    }),
    yes: Flags.boolean({char: 'y', description: 'Accept the defaults without prompting.', env: 'HOMELAB_YES'}),
  }

  /** True if the setup wizard ran. The wizard shows a summary before it writes the config file. */
  private isAsked = false
  protected override readonly needsCurrentFile = true

  private clusterFacts: ClusterFacts | undefined

  async run(): Promise<object> {
    const {flags} = await this.parse(AutopilotInit)
    const file = this.unwrap(fileToWrite(this.environment, this.file, flags.replace))
    const before = flags.replace ? undefined : existingText(file)
    const answer = Object.keys(answerFlags).find((name) => (flags[name as keyof typeof flags] ?? false) !== false)
    if (before !== undefined && answer !== undefined) {
      const hint = prose`To extend it: ${homelab`autopilot add --help`}. To start over, add --replace`
      this.fail('already-exists', `--${answer} is for a new file, but ${file} exists`, {hint})
    }

    if (flags.start || flags['first-backup']) this.unwrap(checkLinux(this.runtime.platform))
    if (handlesFilesHere(flags, () => this.deploymentRecord() !== undefined)) this.unwrap(await this.checkThisMachine())
    const hosted = await this.onHosts(file, flags.host ?? [], flags)
    if (before === undefined) {
      const written = await this.writeNew(file, hosted, flags)
      if (written === undefined) return this.present({file, written: false}, {text: 'nothing was written'})
      return this.finish(written, flags, true)
    }

    const refreshed = await this.refresh(file, before, hosted, !flags.yes)
    return refreshed === undefined ? {} : this.finish(refreshed, flags, false)
  }

  /** Returns undefined if the user declines the new config file. */
  private async writeNew(
    file: string,
    onHosts: readonly FoundService[],
    flags: InitFlags,
  ): Promise<Written | undefined> {
    const {environment} = this
    const {except = [], folder: folders = [], updates} = flags
    const root = flags.root === undefined ? undefined : localPath(flags.root, environment)
    if (folders.length > 0 && root === undefined)
      this.fail('usage', '--folder needs a folder to store the backups in', {hint: 'Add e.g. --root /mnt/backups'})
    const hosted = [...onHosts, ...(await this.inFolders(file, folders))]
    const context = await currentContext(environment, this.globals.context)
    // Files and hosts can be backed up without Proxmox VE.
    const hasCluster = context !== undefined || (!this.isAsked && flags.host === undefined && root === undefined)
    const draft = hasCluster ? await draftGuests(this, await this.use(AutopilotInventory), flags) : undefined
    const storesFiles = root !== undefined || hosted.length > 0 || /^[./~]/.test(flags['copy-to'] ?? '')
    const secretsOf = (isSaved: boolean) => {
      const passwords = {replaced: existingText(file), isSaved, environment}
      return {password: rootPassword(root, flags, passwords), copies: this.unwrap(copiesOf(flags, passwords))}
    }

    const unsaved = secretsOf(false)
    if (flags.encrypt && flags.backend === 'files') this.fail('usage', '--encrypt needs --backend restic')
    const wanted = flags.backend ?? (unsaved.password && 'restic')
    const choice = {...flags, backend: wanted, root, storesFiles, isAsked: this.isAsked, uid: environment.uid}
    // On another system, the config file is for the autopilot's container, which has restic.
    const isForContainer = checkLinux(this.runtime.platform).isErr()
    const backend = isForContainer ? (wanted ?? 'restic') : await chooseBackend(this, choice, this.programs)
    const choices = {context: context?.name, hosted, root, backend, except, updates, timeZone: namedLocalZone()}
    const planned = await this.unwrap(this.draftSettings(file, draft, {...choices, ...unsaved}))
    const warnings = flags['skip-test'] ? [] : await this.requireDestinations(planned)

    const mail = mailChannels(flags, await this.mailPassword(flags), environment)
    const topic = this.unwrap(createTopic(flags, environment))
    const channels = topic === undefined ? mail : [{type: 'ntfy', url_file: topic.file}, ...mail]
    const complete = await this.unwrap(this.draftSettings(file, draft, {...choices, ...unsaved, channels}))
    await this.warnOfSimulator(complete)
    await this.testChannels(complete, topic)

    await this.reportRisks(complete, draft, except)
    for (const warning of warnings) await this.warning(warning)
    if (this.isAsked) {
      this.note(`\n${setupSummary(complete, draft, updates)}\n`)
      if (!(await this.unwrap(this.prompt.confirm('Save this setup?', '--yes', true)))) return undefined
    }

    const text = draftText(draft, {...choices, ...secretsOf(true), channels})
    const settings = await this.unwrap(this.load({file, text}))
    await this.create(file, text)
    if (!flags['skip-test']) await this.prepareCopies(settings)

    return writtenOf(file, draft, hosted.length, root)
  }

  /** Returns the questions of the setup wizard. There are none if the config file exists. */
  protected override async questions(typed: Typed): Promise<readonly Question[]> {
    const {flags} = typed
    const replace = flags['replace'] === true
    const file = this.unwrap(fileToWrite(this.environment, flags['file'] as string | undefined, replace))
    if (flags['yes'] === true || (!replace && existingText(file) !== undefined)) return []
    const {initQuestions} = await import('../../autopilot/setup/init/questions.js')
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
    const draft =
      clusterFacts && draftOf(clusterFacts, (answers['--storage'] ?? answers['--fallback-storage'])?.[0], [])
    // The backend is chosen later. It changes only the warnings, which are shown after the last question.
    const choices = {hosted, root, backend: 'files', copies: copies.value} as const
    const settings = await this.draftSettings(file, draft, choices)
    return refusalOf(settings.isOk() ? await this.checkDestinations(settings.value) : settings)
  }

  /** Returns the settings of an unsaved config file, with a service for each guest that `guests: all` will add. */
  private draftSettings(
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
  private async requireDestinations(settings: AutopilotSettings): Promise<Prose[]> {
    const checked = await this.checkDestinations(settings)
    if (checked.isOk()) return checked.value
    const {hint = 'Fix the cause and try again, or add --skip-test'} = checked.error
    return this.fail({...checked.error, hint: prose`Nothing was saved. ${hint}`})
  }

  /** Warns about guests and Docker data that an unsaved config file would protect badly, or not at all. */
  private async reportRisks(
    {services}: AutopilotSettings,
    draft: AutopilotDraft | undefined,
    except: readonly string[],
  ): Promise<void> {
    await reportGuests(this, draft?.services ?? [], draft?.storage)
    if (draft?.storage !== undefined) await this.warnIfNoSpace(draft.storage, except)
    await reportUncovered(this, await uncoveredData(services, this.programs))
  }

  /** Checks each destination of an unsaved config file, and returns the warnings. Fails like `checkDestination`. */
  private async checkDestinations(settings: AutopilotSettings): Promise<Result<Prose[], Failure>> {
    const autopilot = await this.openWith(settings, 'read')
    this.progress.start('check the destinations')
    const checked = await safeTry(async function* () {
      const warnings: Prose[] = []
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
        prose`cannot tell whether the backups of ${unknown.join(', ')} fit on their storage; to see why, run: ${homelab`autopilot validate --online`}`,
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
  private async mailPassword(given: AnswerFlags): Promise<string | undefined> {
    const {'mail-password-file': file, 'mail-server': server, 'mail-to': to, 'mail-user': user = to, notify} = given
    if (notify !== 'mail') return undefined
    if (server === undefined || to === undefined)
      return this.fail('usage', 'email alerts need --mail-to and --mail-server')
    if (file !== undefined || !this.prompt.possible) return undefined
    const question = `Password of ${user} at ${server} (Enter for none):`
    return (await this.unwrap(this.prompt.secret(question, '--mail-password-file'))).reveal() || undefined
  }

  /** Sends a test alert through each channel of a new config file. A failure only causes a warning. */
  private async testChannels({channels}: AutopilotSettings, topic: Topic | undefined): Promise<void> {
    if (topic !== undefined && !this.runtime.stderr.isTTY)
      this.note(`install the ntfy app on your phone, and subscribe to the topic in ${topic.file}`)
    for (const channel of channels) {
      const newTopic = channel.type === 'ntfy' ? topic?.url : undefined
      const sent = await sendTestAlert(this, channel, this.programs, {mayAsk: this.isAsked, newTopic})
      if (sent.isOk()) {
        if (!this.isAsked) this.note('a test alert was sent')
      } else if (sent.error.kind === 'interrupted') this.fail(sent.error)
      else await this.warning(prose`${sent.error.message}. To try again: ${homelab`autopilot notify ${channel.name}`}`)
    }
  }

  /** Marks the disks of the copy destinations, and creates their repositories. A failure only causes a warning. */
  private async prepareCopies(settings: AutopilotSettings): Promise<void> {
    for (const copy of settings.copies) {
      const prepared = await prepareDestination(await this.openWith(settings, 'create'), copy)
      if (prepared.isErr()) await this.warning(`cannot store copies in ${copy.name} yet: ${prepared.error.message}`)
    }
  }

  /** Writes a new config file, and keeps a copy of the one that it replaces. */
  private async create(file: string, text: string): Promise<void> {
    const previous = this.defaultFile()
    await this.write(file, existingText(file), text)
    if (previous !== undefined && previous !== this.defaultFile())
      await this.warning(`commands now use ${file} instead of ${previous}`)
    await this.usesSimulator(file)
  }

  /** Returns the config file that commands use without `--file`. */
  private defaultFile(): string | undefined {
    return findAutopilotFile(this.environment, {file: undefined, onUnapproved() {}}).unwrapOr(undefined)
  }

  /**
   * Adds new services to an existing config file, and comments out deleted guests. Returns undefined if the user chose
   * to start over with another cluster.
   */
  private async refresh(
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
  private async warnOfSimulator(settings: AutopilotSettings): Promise<void> {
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
    const hint = prose`To switch clusters: ${homelab`autopilot init ${words} ${typedWords}`}`
    // Fail if `--context` selects a different cluster than the config file, because the wrong guests would be added.
    // Only warn if the file sets `hypervisor.host`, since one cluster can have several addresses.
    if (typed !== undefined && login === undefined) this.fail('conflict', problem, {hint})
    await this.warning(prose`${problem}. ${hint}`)
    return false
  }

  /** Makes the first backup and starts the daemon if the user wants that, and prints the outcome with the next steps. */
  private async finish(
    {result, summary}: Written,
    flags: Pick<InitFlags, 'start'> & Partial<Pick<InitFlags, 'first-backup'>>,
    isNew: boolean,
  ): Promise<object> {
    const {file} = result
    const settings = await this.unwrap(this.load({file}))
    const autopilot = await this.withAllGuests(await this.openWith(settings, 'read'))
    // Pass `--file` to the follow-up commands if they would otherwise pick a different config file, such as one in the
    // current folder.
    const fileArgs = this.defaultFile() === file ? [] : ['--file', file]
    const backupArgs = await firstBackupArgs(autopilot)
    const setup = {command: this, autopilot, home: this.environment.home, backupArgs, fileArgs}
    const daemon = flags.start ? 'install' : undefined
    const firstBackup = flags['first-backup'] ?? (flags.start || undefined)
    const needsDeploy = checkLinux(this.runtime.platform).isErr()
    const plan: StartPlan =
      this.isAsked && !needsDeploy
        ? await askStartPlan(setup, {daemon, firstBackup})
        : {daemon, firstBackup: firstBackup === true, savesKit: false}
    const proof = await runStartPlan(setup, plan)
    const isRunning = autopilot.state.daemons.find() !== undefined || this.deploymentRecord() !== undefined
    const steps = nextSteps(settings, {...plan, backupArgs, isRunning, needsDeploy})
    const isLocal = plan.daemon === 'serve' || (plan.daemon === 'install' && isRunning)
    const phone = isLocal && settings.channels.length > 0 ? [phoneAccessText(this.environment)] : []
    const kit = isNew ? ['', ...(await kitLines(setup, plan.savesKit))] : []
    const text = joinProse([...proof.failures, summary, ...proof.lines, ...phone, '', ...steps, ...kit], '\n')
    if (plan.daemon === 'serve') {
      this.note(prose`${text}\n`)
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

  /** Discovers the services that run on the hosts given with `--host`. */
  private async onHosts(file: string, hosts: readonly string[], flags: HostFlags): Promise<readonly FoundService[]> {
    const configFile = {file, uid: this.environment.uid}
    const isSimulator = hosts.length > 0 && (await this.usesSimulator())
    const simulated = isSimulator ? simulatedHosts(async () => ok(await this.pve())) : undefined
    const programs = this.programs.withSimulation(() => simulated)
    const setup = await this.hostSetup(file, hosts.length > 0 && !flags.replace, flags)
    const found = await this.unwrap(servicesOnHosts(hosts, programs, configFile, setup))
    for (const [host, services] of found)
      if (services.length === 0) this.note(`no Compose projects, Docker containers or libvirt VMs found on ${host}`)
    return this.withDatabases(file, [...found.values()].flat(), programs)
  }

  /** Returns a service for each folder given with `--folder`. Exits with an error if a folder cannot be read. */
  private async inFolders(file: string, typed: readonly string[]): Promise<readonly FoundService[]> {
    const folders = [...new Set(typed.map((folder) => localPath(folder, this.environment)))]
    for (const folder of folders) {
      const warnings = await this.unwrap(checkReadable(folder, undefined, this.programs))
      for (const warning of warnings) await this.warning(warning)
    }

    const found = folders.map((folder) => folderService(folder))
    return this.withDatabases(file, found, this.programs)
  }

  /**
   * Prepares the ESXi logins for service discovery.
   * @param usesFile true to reuse the logins in the config file, if it exists
   */
  private async hostSetup(file: string, usesFile: boolean, flags: EsxiFlags): Promise<HostSetup> {
    const {environment, prompt, runtime, signal} = this
    const existing = usesFile && existingText(file) !== undefined ? await this.unwrap(this.load({file})) : undefined
    const hosts = [...(existing?.esxiHosts ?? [])]
    const note = (text: string): void => this.note(text)
    const keep = (name: string, value: string): string => keepSecret(name, value, environment)
    return {
      clock: runtime,
      signal,
      esxiLogin: (target) => esxiLogin(target, {environment, flags, hosts, note, prompt, signal, keepSecret: keep}),
      warn: (text) => this.warning(text),
    }
  }

  /**
   * Prints the databases found in each service. If a database cannot be dumped, adds the setting that pauses its
   * service during backups. Exits with an error if a service's host lacks GNU tar.
   */
  private async withDatabases(
    file: string,
    hosted: readonly FoundService[],
    programs: Programs,
  ): Promise<FoundService[]> {
    if (hosted.length === 0) return []
    const draft = await this.load({file, text: draftText(undefined, {hosted, root: '/'})})
    const completed: FoundService[] = []
    for (const [index, found] of hosted.entries()) {
      const service = draft.unwrapOr(undefined)?.services[index]
      const hasRemoteFiles = service?.host !== undefined && kindOf(service).layout !== undefined
      if (hasRemoteFiles) this.unwrap(await checkTar(programs, service.host))
      this.progress.start(`look for databases in ${found.name}`)
      const proposal = service && (await proposeDatabases(service, programs))
      this.progress.stop()
      if (proposal?.isErr() === true) await this.warning(proposal.error.message)
      const {isPaused = false, plans = []} = proposal?.unwrapOr(undefined) ?? {}
      if (found.note !== undefined) this.note(`${service?.name ?? found.name}: ${found.note}`)
      for (const line of databaseLines(service?.name ?? found.name, plans)) this.note(line)
      completed.push(isPaused ? {...found, consistency: 'pause'} : found)
    }

    return completed
  }

  /**
   * True if the current cluster is a simulator.
   * @param file path of the config file being created; the result is cached under this path
   */
  private async usesSimulator(file?: string): Promise<boolean> {
    const context = await loadContext(this.environment, this.globals.context, () => {})
    return isSimulated(context.unwrapOr(undefined), this.environment, file)
  }
}
