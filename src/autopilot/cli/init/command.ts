import {ok} from 'neverthrow'
import {dictionary} from '../../../domain/dictionary.js'
import type {Typed} from '../../../cli/ask-missing.js'
import {loadContext} from '../../../cli/connect.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {approvedProject} from '../../../config/approved-copy.js'
import {digestOf} from '../../../config/autopilot-files.js'
import {approve} from '../../../config/project-approval.js'
import {byVmid} from '../../../domain/guest.js'
import {shellLine} from '../../../domain/text/shell-words.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {lackText} from '../../estimate/room.js'
import {StorageEstimates} from '../../estimate/storage.js'
import {declarationsOf, draftText, inline, servicesOnHosts} from '../../file/draft.js'
import {withServices} from '../../file/edit.js'
import {existingText, newAutopilotFile, writeAutopilotFile} from '../../file/load.js'
import {refreshText} from '../../file/refresh.js'
import type {FoundService, HostSetup} from '../../hosts/kind.js'
import {AutopilotInventory} from '../../hosts/proxmox.js'
import {programEnvironment} from '../../programs/environment.js'
import {Programs} from '../../programs/program.js'
import {isInCluster} from '../../settings/target.js'
import type {AutopilotSettings} from '../../settings/settings.js'
import {clusterMismatch, currentContext, type ClusterMismatch} from '../cluster-context.js'
import {AutopilotCommand} from '../command.js'
import {programFor} from '../deploy/place.js'
import {reportSpace, reportUncovered} from '../findings.js'
import {hasSystemd} from '../install.js'
import {databaseLines} from '../output/databases.js'
import {isSimulated, simulatedHosts} from '../simulation.js'
import {sendTestMessage} from '../test-message.js'
import {capacityLine} from './backend.js'
import type {Given, Topic} from './choices.js'
import {proposeDatabases} from './databases.js'
import {esxiLogin, type EsxiFlags} from './esxi-login.js'
import {uncoveredData} from '../../services/uncovered.js'
import {newOnHosts} from './new-on-hosts.js'
import {spaceFor, type Surroundings} from './space.js'

type HostFlags = EsxiFlags & {readonly replace?: boolean | undefined}

/** Questions that have no flag themselves, with that of the question after them. */
const LEADS_TO = dictionary<string>({'?guests': '--except', '?copy': '--copy-to'})

const WITHOUT_CLUSTER =
  'to back up Docker applications and folders without Proxmox VE: homelab autopilot init --root /mnt/backups --host localhost'

/** Base of the command that writes the autopilot file. */
export abstract class InitCommand extends AutopilotCommand {
  /** True if the user has answered questions, and wants to see the result before it is written. */
  protected isAsked = false
  protected override readonly needsCurrentFile = true

  private around: Surroundings | undefined

  /** Questions are asked about a new file only. */
  protected override async questions({flags}: Typed): Promise<readonly Question[]> {
    const file = newAutopilotFile(this.environment, flags['file'] as string | undefined)
    if (flags['yes'] === true || (flags['replace'] !== true && existingText(file) !== undefined)) return []
    const {initQuestions} = await import('./questions.js')
    const context = await currentContext(this.environment, flags['context'] as string | undefined)
    const isOnlyFiles = context === undefined && (flags['host'] !== undefined || flags['root'] !== undefined)
    this.isAsked = true
    if (context === undefined && !isOnlyFiles) this.note(WITHOUT_CLUSTER)
    this.around = isOnlyFiles ? undefined : await this.surroundings(file)
    const isOpen = (flag: string): boolean => flags[flag.slice(2)] === undefined
    return initQuestions(this.around, flags['except'] as string[] | undefined).filter(({key}) =>
      isOpen(LEADS_TO[key] ?? key),
    )
  }

  /** Estimates what the backups need, as if the default answers were given. */
  private async surroundings(file: string): Promise<Surroundings> {
    const draft = await this.unwrap((await this.use(AutopilotInventory)).draft())
    const {guests, storages} = await this.unwrap((await this.pve()).repository(Inventory).resources())
    this.progress.start('estimate what the backups need')
    const settings = await this.unwrap(this.load({file, text: draftText(draft, {})}))
    const services = draft.services.map((one) => ({...one, backup: true, paths: [], exclude: []}))
    const autopilot = await this.openWith(settings, 'read')
    const {results} = await autopilot.part(StorageEstimates).all(services, {signal: this.signal})
    this.progress.stop()
    return {
      guests: guests.filter(({template}) => !template).sort(byVmid),
      storages: storages.filter(({available, content}) => available && content.includes('backup')),
      best: draft.storage,
      estimates: results.flatMap((one) => (one.ok ? one.value : [])),
    }
  }

  /** Warns of storages on which the backups will not fit. The estimate exists only after questions. */
  protected async warnOfRoom(storage: string | undefined, except: readonly string[]): Promise<void> {
    if (this.around === undefined) return
    const {rooms, unknown} = spaceFor(this.around, storage, except)
    for (const room of rooms) if (room.missingBytes !== undefined) await this.warning(lackText(room))
    if (unknown.length > 0)
      await this.warning(
        `cannot tell whether the backups of ${unknown.join(', ')} fit; for the reason: homelab autopilot validate --online${this.fileWords}`,
      )
  }

  /** Names the Docker data that is left out, and says whether the backups of files will fit, or how many files would. */
  protected async reportFileSpace(settings: AutopilotSettings): Promise<void> {
    await reportUncovered(this, await uncoveredData(settings.services, this.programs))
    if (settings.backup.root === undefined) return
    const services = settings.services.filter((service) => service.backup && !isInCluster(service))
    this.progress.start('estimate what the backups of files need')
    const estimates = services.length === 0 ? undefined : (await this.openWith(settings, 'read')).part(StorageEstimates)
    const {destinations = []} = (await estimates?.all(services, {signal: this.signal, isQuick: true})) ?? {}
    this.progress.stop()
    const isKnown = destinations.some(({neededBytes}) => neededBytes !== undefined)
    const lines = isKnown ? await reportSpace(this, destinations) : [await capacityLine(settings, this.runtime.now())]
    for (const line of lines) if (line !== undefined) this.note(line)
  }

  /** Finds the services on hosts for `--host`. */
  protected async onHosts(file: string, hosts: readonly string[], flags: HostFlags): Promise<readonly FoundService[]> {
    const place = {file, uid: this.environment.uid}
    const isSimulator = hosts.length > 0 && (await this.usesSimulator())
    const simulated = isSimulator ? simulatedHosts(async () => ok(await this.pve())) : undefined
    const programs = this.programs.withSimulation(() => simulated)
    const setup = await this.hostSetup(file, hosts.length > 0 && !flags.replace, flags)
    const found = await this.unwrap(servicesOnHosts(hosts, programs, place, setup))
    for (const [host, services] of found)
      if (services.length === 0) this.note(`no Compose projects, Docker containers or libvirt VMs found on ${host}`)
    return this.withDatabases(file, [...found.values()].flat(), programs)
  }

  /** @param usesFile true if the hosts in an existing config file keep their logins */
  private async hostSetup(file: string, usesFile: boolean, flags: EsxiFlags): Promise<HostSetup> {
    const {environment, prompt, runtime, signal} = this
    const existing = usesFile && existingText(file) !== undefined ? await this.unwrap(this.load({file})) : undefined
    const hosts = [...(existing?.esxiHosts ?? [])]
    const note = (text: string): void => this.note(text)
    return {
      clock: runtime,
      signal,
      esxiLogin: (target) => esxiLogin(target, {environment, flags, hosts, note, prompt, signal}),
      warn: (text) => this.warning(text),
    }
  }

  /** Says which databases the services have, and adds the setting that some of them need. */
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

  /** Asks for the password of the mail server; absent if there is a file with it, or the server needs none. */
  protected async mailPassword(given: Given): Promise<string | undefined> {
    const {'mail-password-file': file, 'mail-server': server, 'mail-to': to, 'mail-user': user = to, notify} = given
    if (notify !== 'mail') return undefined
    if (server === undefined || to === undefined)
      return this.fail('usage', 'messages by email need --mail-to and --mail-server')
    if (file !== undefined || !this.prompt.possible) return undefined
    const question = `Password of ${user} at ${server} (empty if it needs none):`
    return (await this.unwrap(this.prompt.secret(question, '--mail-password-file'))).reveal() || undefined
  }

  /** Sends a test message to the channel of a new file. */
  protected async tryChannel({channels: [channel]}: AutopilotSettings, topic: Topic | undefined): Promise<void> {
    if (channel === undefined) return
    if (topic !== undefined) {
      // Whoever knows the topic can read the messages, and other output than that of a terminal may be kept.
      const shown = this.runtime.stderr.isTTY ? topic.name : `see ${topic.file}`
      this.note(`install the app ntfy on your phone, and subscribe there to this topic:\n  ${shown}`)
      const isReady =
        !this.isAsked || (await this.unwrap(this.prompt.confirm('Send a test message now?', '--yes', true)))
      if (!isReady) return
    }

    const sent = await sendTestMessage(channel, this.programs)
    const again = `To try again: homelab autopilot notify ${channel.name}`
    if (sent.isErr()) await this.warning(`${sent.error.message}. ${again}`)
    else if (!this.isAsked) this.note('a test message was sent')
    else if (!(await this.unwrap(this.prompt.confirm('The test message was sent. Did it arrive?', '--yes', true))))
      await this.warning(`check the address and the settings of the app. ${again}`)
  }

  /** @param file new autopilot file for the current context, for which the answer is remembered */
  private async usesSimulator(file?: string): Promise<boolean> {
    const context = await loadContext(this.environment, this.globals.context, () => {})
    return isSimulated(context.unwrapOr(undefined), this.environment, file)
  }

  protected get programs(): Programs {
    return new Programs(programEnvironment(this.runtime.env), this.signal)
  }

  /** Writes a new file. After questions, shows it before. Returns false if the user does not want it. */
  protected async create(file: string, text: string): Promise<boolean> {
    if (this.isAsked) {
      this.runtime.stderr.write(`\n${text}\n`)
      if (!(await this.unwrap(this.prompt.confirm(`Write this to ${file}?`, '--yes', true)))) return false
    }

    await this.write(file, text)
    await this.usesSimulator(file)
    return true
  }

  /** Adds what is new to an existing file, and comments out guests that were deleted. */
  protected async refresh(
    file: string,
    before: string,
    hosted: readonly FoundService[],
    mayAsk: boolean,
  ): Promise<object> {
    const settings = await this.unwrap(this.load({file}))
    const {context} = this.globals
    const mismatch = await clusterMismatch(this.environment, settings, context)
    if (mismatch !== undefined && (await this.offerSwitch(settings, mismatch, mayAsk))) return {}
    const autopilot = await this.openWith(settings, 'read')
    const hasGuests = settings.monitoring.cluster || settings.services.some((service) => isInCluster(service))
    const changes = hasGuests
      ? await this.unwrap((await this.unwrap(autopilot.cluster())).service(AutopilotInventory).changes(settings))
      : {added: [], gone: []}
    const isValid = async (text: string): Promise<boolean> => (await this.load({file, text})).isOk()
    let declared = before
    for (const {entry, section} of declarationsOf(hosted)) declared = withServices(declared, [inline(entry)], section)
    const {added, gone, needed, text} = await refreshText(declared, changes, newOnHosts(settings, hosted), isValid)
    for (const name of needed)
      await this.warning(`${name} was deleted from the cluster, but other settings in ${file} need it, e.g. depends_on`)
    await this.write(file, text)
    await this.reportFileSpace(await this.unwrap(this.load({file})))
    if (settings.guests === undefined && changes.added.length > 0)
      this.note(`to include new guests without this command, add to ${file}: guests: all`)
    if (!hasGuests && (await currentContext(this.environment, context)) !== undefined)
      this.note(`${file} backs up no VMs or containers; to include those of the current context, add: guests: all`)
    const unchanged =
      mismatch === undefined ? 'is up to date' : `is unchanged, and still backs up ${mismatch.configured}`
    const lines = [
      ...(added.length === 0 ? [] : [`added: ${added.join(', ')}`]),
      ...(gone.length === 0 ? [] : [`commented out, because they were deleted: ${gone.join(', ')}`]),
    ]
    return this.present(
      {file, added, gone, ...(mismatch !== undefined && {isOtherCluster: true})},
      {
        text: `${file} ${lines.length === 0 ? unchanged : `changed\n${lines.join('\n')}`}\nTo start the autopilot, if it does not run yet: homelab autopilot install, or homelab autopilot serve`,
        nameKey: 'file',
      },
    )
  }

  /** Warns if a new file is for the simulator, although the user has logged in to a real cluster. */
  protected async warnOfSimulator(settings: AutopilotSettings): Promise<void> {
    const mismatch = await clusterMismatch(this.environment, settings, this.globals.context)
    if (mismatch?.context !== undefined) await this.offerSwitch(settings, mismatch, false)
  }

  /**
   * Offers to switch to another cluster, and returns true if that was done. It takes a new file, because the guests and storages
   * in a file belong to one cluster. Without a terminal, warns and names the command.
   */
  private async offerSwitch(
    {file, login}: AutopilotSettings,
    {configured, context, other}: ClusterMismatch,
    mayAsk: boolean,
  ): Promise<boolean> {
    const problem = `${file} backs up ${configured}, not ${other}`
    const words = ['--replace', ...(context === undefined ? [] : ['--context', context])]
    if (mayAsk && this.prompt.possible) {
      this.note(problem)
      const question = `Switch to ${other}? This writes a new file and keeps the former one next to it.`
      if (await this.unwrap(this.prompt.confirm(question, '--replace', false))) {
        await this.handOver('autopilot:init', [...this.argv, ...words])
        return true
      }
    }

    const typed = this.globals.context
    const typedWords = typed === undefined ? [] : ['--context', typed]
    const hint = `To switch: homelab autopilot init ${shellLine([...words, ...typedWords])}${this.fileWords}`
    // With --context, the file would be compared with the guests of the wrong cluster. `hypervisor.host` can be another address
    // of the same cluster, so it gets only the warning.
    if (typed !== undefined && login === undefined) this.fail('conflict', problem, {hint})
    await this.warning(`${problem}. ${hint}`)
    return false
  }

  /**
   * Offers to start what the file says.
   * @param summary what was done, which the next command does not say
   */
  protected async offerStart(summary: string): Promise<void> {
    if (!this.isAsked) return
    const {askQuestions} = await import('../../../cli/terminal/questions.js')
    const key = '?start'
    const here = (await hasSystemd(this.programs))
      ? {
          value: 'install --start',
          text: 'Here',
          details: 'systemd runs it on this computer, which has to be on at night',
        }
      : {
          value: 'serve',
          text: 'In this terminal',
          details: 'until you press Ctrl-C; for always, homelab autopilot install on a computer with systemd',
        }
    // The container needs this program as one file.
    const canDeploy = programFor(undefined, this.config.root, this.runtime.cwd).isOk()
    const choices = [
      here,
      ...(canDeploy ? [{value: 'deploy', text: 'On the cluster', details: 'in a small container of its own'}] : []),
      {
        value: '',
        text: 'Not yet',
        details: `later: homelab autopilot install${canDeploy ? ', or homelab autopilot deploy' : ''}`,
      },
    ]
    const answers = await askQuestions([{key, ask: 'Where is it started?', choices: () => choices}], {}, this.signal)
    const [command, ...argv] = answers?.[key]?.[0]?.split(' ') ?? []
    if (command === undefined) return
    this.note(summary)
    await this.handOver(`autopilot:${command}`, [...argv, ...(this.file === undefined ? [] : ['--file', this.file])])
  }

  /** An approved project stays approved, because the user has asked for this change. */
  private async write(file: string, text: string): Promise<void> {
    const {environment} = this
    const wasApproved = approvedProject(file, environment)?.isCurrent === true
    const former = writeAutopilotFile(file, text, this.runtime.now(), environment)
    if (wasApproved) await this.unwrap(approve(file, digestOf(file), environment))
    if (former !== undefined) this.note(`the former file is now ${former}`)
  }
}
