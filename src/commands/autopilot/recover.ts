import path from 'node:path'
import {isDeepStrictEqual} from 'node:util'
import {Flags} from '@oclif/core'
import {askBackup} from '../../autopilot/cli/backup-question.js'
import {runFlags} from '../../autopilot/cli/command.js'
import {planText} from '../../autopilot/cli/output/recovery.js'
import {RecoveryCommand} from '../../autopilot/cli/recovery-command.js'
import {hasRecoverySource} from '../../autopilot/cli/remote/command-line.js'
import {rememberRecoveryFile} from '../../autopilot/config/load.js'
import type {Autopilot} from '../../autopilot/core/autopilot.js'
import {checkLinux} from '../../autopilot/core/programs/system.js'
import {isDeployedLogin} from '../../autopilot/platforms/proxmox/deployed.js'
import type {Question as BackupQuestion} from '../../autopilot/restore/choice.js'
import {openDeployed} from '../../autopilot/restore/recover/deployed.js'
import {openRecovery, type OpenedRecovery} from '../../autopilot/restore/recover/open.js'
import {checkPlan, involvesGuests, planRecovery} from '../../autopilot/restore/recover/plan.js'
import {isOutdated, recordedPlan, unfinishedRecovery} from '../../autopilot/restore/recover/records.js'
import {recordRecovery} from '../../autopilot/restore/recover/runs.js'
import type {RecoveryRequest, RecoverySource} from '../../autopilot/restore/recover/types.js'
import {dataDisks} from '../../autopilot/setup/add/disks.js'
import {lostContainerAdvice} from '../../autopilot/setup/deploy/forward.js'
import {deployedContainer} from '../../autopilot/setup/deploy/identity.js'
import {sourceQuestions} from '../../autopilot/setup/recover/questions.js'
import type {Typed} from '../../cli/ask-missing.js'
import {loadContext} from '../../cli/connect.js'
import {confirmFlags, dryRunFlag, textFlag, textsFlag} from '../../cli/flags.js'
import {overcommitDataFlag} from '../../cli/placement-flags.js'
import {limitHeapGrowth} from '../../cli/process/heap.js'
import type {Question} from '../../cli/terminal/questions.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'

export default class AutopilotRecover extends RecoveryCommand {
  static override summary = 'Rebuild your homelab from its backups.'
  static override description = [
    'Shows one plan, and then restores the cluster settings, the guests, the files and the Docker services to the cluster of the current context. The services are started in the order of `depends_on`, and the autopilot config file is installed last. A recovery never overwrites an existing guest or a folder with data. It restores each folder or volume that is gone or empty, so mount surviving disks first. Files that survived are kept, and count as recovered if a comparison with their backup finds no loss. A service is not started if its database and its files would be of different ages.',
    'With a deployed autopilot, `recover` without --kit, --from or --storage runs in its container. It then recovers only folders and Docker services, from the destinations of that autopilot. Any other recovery runs only on Linux. From Windows or macOS, install homelab on the new Proxmox VE node or in a VM, and run it there.',
    'The plan offers every guest that has a backup on a storage of the cluster, even if the autopilot did not make it. Guests that were deleted before the disaster are marked, and never started. `--storage` needs no recovery kit and no config file.',
    'To continue an interrupted or incomplete recovery, run the same command again. The exit code is 9 unless every selected service and setting is back. With `--dry-run`, the exit code is 10 if the plan would not recover everything.',
  ].join('\n\n')
  static override examples = [
    {description: 'Let the deployed autopilot recover a Docker host', command: '<%= config.bin %> <%= command.id %>'},
    '<%= config.bin %> <%= command.id %> --kit kit.yaml --dry-run',
    '<%= config.bin %> <%= command.id %> --storage pbs',
    '<%= config.bin %> <%= command.id %> --kit kit.yaml --map storage:local-lvm=local-zfs',
    '<%= config.bin %> <%= command.id %> --from /mnt/usb --map folder:/srv/photos=/home/ann/Photos',
  ]
  static override flags = {
    kit: Flags.string({description: 'Path to the recovery kit file.', helpValue: 'FILE'}),
    from: textFlag(
      'Recover from this folder, restic repository or destination in the config file. With --kit: the current path of the backup folder.',
      'DESTINATION',
    ),
    storage: Flags.string({
      description:
        'Recover only the guests on this Proxmox storage, without a kit. Add the storage to the cluster first.',
      exclusive: ['from', 'kit'],
      helpValue: 'STORAGE',
    }),
    map: textsFlag('Replace a folder, storage, bridge or node, e.g. storage:local-lvm=local-zfs.', 'KIND:FROM=TO'),
    only: textsFlag('Recover only these services and the services that they depend on.', 'SERVICE'),
    ...overcommitDataFlag,
    ...dryRunFlag,
    ...confirmFlags,
    'poll-interval': runFlags['poll-interval'],
  }

  protected override readonly needsLinux = 'recovery'
  protected override readonly needsGuests = false

  /** If the container is gone, the recovery runs here, and needs a source. */
  protected override async forwardingTarget(): ReturnType<RecoveryCommand['forwardingTarget']> {
    const record = this.deploymentRecord()
    if (record === undefined || this.runtime.platform !== 'linux') return record

    const connected = await this.connectToDeployment(record)
    const container = await connected.asyncAndThen(({pve}) => deployedContainer(pve, record.name))
    return container.isOk() && container.value === undefined ? undefined : record
  }

  protected override async questions({flags}: Typed): Promise<readonly Question[]> {
    if (hasRecoverySource(flags) || (await this.#isInContainer())) return []
    if (flags['local'] !== true && (await this.forwardingTarget()) !== undefined) return []

    this.unwrap(checkLinux(this.runtime.platform, this.needsLinux))
    const advice = this.#lostContainerAdvice()
    if (advice !== undefined) this.note(advice)

    const disks = (await dataDisks()).map(({point}) => point)
    return sourceQuestions(disks, this.environment)
  }

  async run() {
    const {flags} = await this.parse(AutopilotRecover)
    limitHeapGrowth()
    const request: RecoveryRequest = {
      source: await this.#source(flags),
      map: flags.map ?? [],
      only: (flags.only ?? []).flatMap((names) => names.split(',')),
      ...(flags.overcommit && {overcommit: true}),
    }
    const isDeployed = 'deployed' in request.source
    let {autopilot, opened} = await this.#openSource(request.source)
    const unfinished = this.#unfinished(autopilot)
    const recorded = unfinished === undefined ? undefined : recordedPlan(autopilot.state, unfinished)
    const isRepeated =
      unfinished !== undefined && recorded !== undefined && isDeepStrictEqual(recorded.request, request)
    // A deployed autopilot goes on making backups, so the unfinished plan may be that of an earlier disaster.
    const continues = isRepeated && !(isDeployed && isOutdated(autopilot.state, unfinished))
    const mayAsk = this.prompt.possible && !flags.yes && !flags['dry-run']
    const moves = await this.chooseFolders(autopilot, opened, request, mayAsk && !continues)
    if (moves !== undefined && Object.keys(moves).length > 0) {
      opened = await this.unwrap(opened.move!(moves))
      autopilot = await this.openRecovered(opened)
    }

    let addedStorages: string[] = []
    if (!isDeployed && involvesGuests(autopilot.settings, request)) {
      if (!continues && !flags['dry-run']) {
        addedStorages = await this.addBackupStorages(autopilot, opened.bundle, request, flags)
      }

      opened = await this.findGuests(autopilot, opened, flags.storage)
      autopilot = await this.openRecovered(opened)
    }

    const carryOut = async (run: string) => {
      const report = await this.carryOut(autopilot, opened, run)
      // Always ask before starting the new autopilot, because only the user knows that the old one has stopped.
      if (!flags.yes) await this.offerStart(autopilot, opened, run, report)
      return report
    }

    if (continues) {
      this.note(`continuing the recovery ${unfinished}`)
      return flags['dry-run'] ? this.showPlan(recorded) : carryOut(unfinished)
    }

    const ask = (service: string, question: BackupQuestion) =>
      askBackup(this, service, question, 'Newer files stay in the newer backup, and can be restored from there.')
    const planning = {autopilot, bundle: opened.bundle, request, moves, ask: mayAsk ? ask : undefined}
    const plan = await this.unwrap(planRecovery(planning))
    if (flags['dry-run']) return this.showPlan(plan)

    this.note(planText(plan))
    this.unwrap(checkPlan(plan, opened.configFile))
    await this.confirmStart(addedStorages, flags)
    this.#unfinished(autopilot)
    if (!isDeployed) rememberRecoveryFile(this.environment, opened.configFile)
    return carryOut(recordRecovery(autopilot, plan))
  }

  async #openSource(source: RecoverySource): Promise<{autopilot: Autopilot; opened: OpenedRecovery}> {
    if ('deployed' in source) {
      const autopilot = await this.open()
      return {autopilot, opened: openDeployed(autopilot)}
    }

    const opened = await this.unwrap(openRecovery(this.recoveryHost(), source))
    return {autopilot: await this.openRecovered(opened), opened}
  }

  async #source({
    from,
    kit,
    storage,
  }: Partial<Record<'from' | 'kit' | 'storage', string | undefined>>): Promise<RecoverySource> {
    const {cwd} = this.runtime
    if (storage !== undefined) return {storage}
    if (kit !== undefined) {
      return {kit: path.resolve(cwd, kit), ...(from !== undefined && {from: path.resolve(cwd, from)})}
    }

    if (from !== undefined) return {from: /^\.\.?(?:\/|$)/.test(from) ? path.resolve(cwd, from) : from}
    if (await this.#isInContainer()) return {deployed: true}
    return this.fail('usage', 'missing backup source for the recovery', {
      hint: sentences('Use --kit FILE, --storage STORAGE or --from DESTINATION', this.#lostContainerAdvice()),
    })
  }

  /** True if this is the deployed autopilot. Its container has one context, with the token that `deploy` made. */
  async #isInContainer(): Promise<boolean> {
    const {login} = (await loadContext(this.environment, this.globals.context, () => {})).unwrapOr({login: undefined})
    return login?.kind === 'token' && isDeployedLogin(login.id)
  }

  #lostContainerAdvice(): Prose | undefined {
    const record = this.deploymentRecord()
    return record && lostContainerAdvice(record, this.runtime.platform)
  }

  /** Returns the run ID of an interrupted recovery. Fails with `locked` if another process is still working on it. */
  #unfinished({state}: Autopilot): string | undefined {
    const run = unfinishedRecovery(state)
    if (run !== undefined && state.activeRuns().has(run)) {
      this.fail('locked', `the recovery ${run} is in progress`, {
        hint: prose`To see its progress: ${homelab`autopilot runs ${run}`}`,
      })
    }

    return run
  }
}
