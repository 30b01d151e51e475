import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {contentFaults} from '../../../domain/audit/contents.js'
import {newestGood, timeOf, type AuditFacts, type GuestFacts} from '../../../domain/audit/facts.js'
import {defined} from '../../../domain/defined.js'
import {updateFindings} from '../../../domain/doctor/node-rules.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {guestLabel, guestNameOrId, type Guest} from '../../../domain/guest.js'
import {isThisMachine} from '../../../domain/guest/this-machine.js'
import type {DrainPlan} from '../../../domain/migration/drain.js'
import {blockedText} from '../../../domain/migration/plan.js'
import {maintenanceCommand, nodeNotFound} from '../../../domain/node/node.js'
import {takesMemory} from '../../../domain/placement/facts.js'
import {nodeCommand} from '../../../domain/shell/node-commands.js'
import {notSimulated} from '../../../domain/shell/simulation.js'
import {isGuestConsole} from '../../../domain/task/locks.js'
import {prose, runOn, type Prose} from '../../../domain/text/advice.js'
import {counted, trimmedLines} from '../../../domain/text/lines.js'
import {naturalOrder} from '../../../domain/text/natural-order.js'
import {ClusterInfoRepository} from '../../../repositories/cluster/cluster.js'
import {NodeInfoRepository} from '../../../repositories/node/info.js'
import {NodePowerRepository, NodeRepository} from '../../../repositories/node/nodes.js'
import type {Pve} from '../../../repositories/pve.js'
import {NodeStorageRepository} from '../../../repositories/storage/node-storages.js'
import {BackupAuditService} from '../../../services/audit/audit.js'
import {PowerService} from '../../../services/guest/power.js'
import {DrainService, type DrainSettings} from '../../../services/migration/drain.js'
import {heldBySeries} from '../../../services/migration/held-by-series.js'
import {MaintenanceMode} from '../../../services/migration/maintenance.js'
import {ReturnService} from '../../../services/migration/return.js'
import {PackageListService} from '../../../services/node/package-lists.js'
import {Service} from '../../../services/service.js'
import {asRoot, type GuestAccess} from '../../core/programs/guest-programs.js'
import type {Applied, AvailableUpdate} from '../../core/settings/update.js'
import {unreachableSourcesFailure} from '../found.js'
import {ProgramInstaller} from '../installer.js'
import {rebootTest} from '../packages.js'
import type {UpgradingNodes} from './runs.js'
import {
  quorumRisk,
  selfRisk,
  missingBackupFailure,
  type ClusterView,
  type NodeView,
  type SystemView,
  type UpgradeRules,
} from './upgrade.js'

interface NodeUpgradeSettings extends GuestAccess {
  readonly drains: DrainSettings
  /** Number of guests to move at the same time. */
  readonly parallel: number
  readonly maxBackupAgeSeconds: number
  /** True if the autopilot has no config file, and so cannot make backups. */
  readonly lacksConfigFile?: boolean
  /**
   * IDs of backups that are damaged or much smaller than earlier ones. They are ignored when checking that each guest
   * has a recent backup.
   */
  readonly suspectBackups: ReadonlySet<string>
  /**
   * The kernel's boot ID on this machine. A node with the same boot ID is running the autopilot, and must not be
   * upgraded.
   */
  readonly ownBootId: string
  /** The host name and MAC addresses of this machine, by which it is recognized as a guest. */
  readonly ownName: string
  readonly ownMacs: readonly string[]
}

/** Describes what an upgrade of a node would do. */
export interface NodeUpgradePlan extends Pick<DrainPlan, 'byHa' | 'moves' | 'shutdowns'> {
  readonly node: string
  readonly updates: readonly AvailableUpdate[]
  /** Why the updates are unknown. */
  readonly notChecked?: string
  /** The Proxmox tasks that are running and must finish before the upgrade. */
  readonly tasks: readonly string[]
  /** Set for a single node: the guests that its reboot would shut down, or none without a reboot. */
  readonly restarts?: readonly string[]
  /** What the migrations mean for the backups of the guests. */
  readonly warnings?: readonly string[]
}

const BOOT_ID = '/proc/sys/kernel/random/boot_id'
/** The most that Proxmox VE accepts as `startall-onboot-delay`. */
const MAX_START_DELAY_SECONDS = 300

/** Upgrades the nodes of a cluster. Uses SSH for everything that the API does not offer. */
export class NodeUpgradeService extends Service implements UpgradingNodes {
  private readonly nodes = this.pve.repository(NodeRepository)
  private readonly storages = this.pve.repository(NodeStorageRepository)

  constructor(
    pve: Pve,
    private readonly settings: NodeUpgradeSettings,
  ) {
    super(pve)
  }

  /** Returns the given node names, or all nodes if none are given. Fails with `not-found` for an unknown node. */
  choose(names: readonly string[]): ResultAsync<readonly string[], Failure> {
    return this.cluster.status().andThen(({members}) => {
      const unknown = names.find((name) => !members.some(({node}) => node === name))
      if (unknown !== undefined) return err(nodeNotFound(unknown, members))
      return ok(names.length > 0 ? [...new Set(names)] : members.map(({node}) => node).sort(naturalOrder))
    })
  }

  /** Describes the snapshots of series that alone keep running guests on these nodes. */
  heldBySeries(nodes: readonly string[], localDisks: boolean): ResultAsync<string[], Failure> {
    return heldBySeries(this.pve, {
      includes: ({node, status}) => nodes.includes(node) && status !== 'stopped',
      policy: {...this.settings.drains.policy, localDisks},
    })
  }

  /**
   * Checks whether a node can be upgraded and lists its updates, without changing anything.
   * @param isDryRun true to plan for a simulated node too, which has neither SSH nor updates
   */
  async plan(node: string, rules: UpgradeRules, isDryRun = false): Promise<Result<NodeUpgradePlan, Failure>> {
    const cluster = await this.clusterView()
    if (cluster.isErr()) return err(cluster.error)

    const risk = quorumRisk(node, cluster.value, rules)
    if (risk !== undefined) return err(risk)

    const activity = await this.activity(node, !rules.withoutBackups)
    if (activity.isErr()) return err(activity.error)

    const backupFailure = missingBackupFailure(node, activity.value.unsaved, this.settings.lacksConfigFile)
    if (backupFailure !== undefined) return err(backupFailure)

    const isSimulated = isDryRun && this.pve.simulatesHosts
    const system = isSimulated ? ok({}) : await this.system(node)
    if (system.isErr()) return err(system.error)

    const {isSingle} = cluster.value
    const isOwnGuest = isSingle && rules.reboot ? await this.hasThisMachine(node) : ok(false)
    if (isOwnGuest.isErr()) return err(isOwnGuest.error)

    const ownRisk = selfRisk(node, isOwnGuest.value ? {isThisMachine: true} : system.value, cluster.value, rules)
    if (ownRisk !== undefined) return err(ownRisk)

    const updates = isSimulated ? ok([]) : await this.available(node, true)
    if (updates.isErr()) return err(updates.error)

    const found = {updates: updates.value, ...(isSimulated && {notChecked: await this.whySimulatedIsUnchecked(node)})}
    if (isSingle) {
      const {guests, tasks} = activity.value
      const restarts = rules.reboot ? guests : []
      return ok({node, byHa: [], moves: [], shutdowns: [], restarts, tasks, ...found})
    }

    const drain = await this.drainPlan(node, rules)
    if (drain.isOk() && !drain.value.preview.possible && !drain.value.preview.maintenance) {
      const obstacle = await new MaintenanceMode(this.pve, this.runAsRoot).obstacle(node)
      if (obstacle !== undefined && cluster.value.hasHa) return err(noMaintenance(node, obstacle))
    }

    return drain.andThen(({preview: {blocked, byHa, moves, possible, shutdowns}, warnings}) =>
      possible
        ? ok({
            node,
            byHa,
            moves,
            shutdowns,
            tasks: activity.value.tasks,
            ...found,
            ...(warnings.length > 0 && {warnings: awayWarnings(node, warnings)}),
          })
        : fail(
            'refused',
            `${counted(blocked.length, 'guest')} cannot be migrated off ${node}: ${blockedText(blocked)}`,
            {
              hint: 'Use --blocked shutdown to shut these guests down during the upgrade, or --with-local-disks to copy their disks',
            },
          ),
    )
  }

  private async whySimulatedIsUnchecked(node: string): Promise<string> {
    return (await this.pve.service(PackageListService).whyIncomplete(node)) ?? 'the simulator cannot run apt'
  }

  /** Reads a node's boot ID and reboot status over SSH, and checks that the connection reaches the right node. */
  async system(node: string): Promise<Result<SystemView, Failure>> {
    if (this.pve.simulatesHosts) return err(notSimulated('upgrade nodes'))

    const text = await this.execute(
      node,
      `uname -n && cat ${BOOT_ID} || exit 1\n${rebootTest('dist-upgrade')} && echo restart || :`,
    )
    return text.andThen((answer) => {
      const [name = '', bootId = '', restart] = trimmedLines(answer)
      if (name.split('.')[0] !== node) {
        return fail('refused', `the SSH address of ${node} connects to a different host, ${name}`, {
          hint: `Add the node's address to this cluster's context (connection settings) in the config file: ssh: {hosts: {${node}: ADDRESS}}`,
        })
      }

      const isThisMachine = bootId === this.settings.ownBootId
      return ok({bootId, needsRestart: restart === 'restart', ...(isThisMachine && {isThisMachine})})
    })
  }

  async inspect(node: string, withBackups: boolean): Promise<NodeView> {
    const [cluster, system] = await Promise.all([this.clusterView(), this.system(node)])
    // Query the API only if SSH works, because API requests for a powered-off node are slow to time out.
    const activity = system.isOk() ? await this.activity(node, withBackups) : undefined
    if (activity?.isOk() !== true) return {node, cluster, system}
    if (!cluster.unwrapOr(undefined)?.isSingle) return {node, cluster, system, activity: activity.value}

    const startAll = await this.startAll(node)
    return {node, cluster, system, ...(startAll.isOk() && {activity: activity.value, startAll: startAll.value})}
  }

  private startAll(node: string): ResultAsync<NonNullable<NodeView['startAll']>, Failure> {
    return this.taskList.list(node, {type: 'startall', limit: 1}).map(async ([task]) => ({
      ...defined({upid: task?.upid}),
      isRunning: task?.state === 'running',
      delayMs:
        (await this.pve.repository(NodePowerRepository).startDelay(node).unwrapOr(MAX_START_DELAY_SECONDS)) * 1000,
    }))
  }

  /**
   * Lists a node's available updates. Fails with `refused` if a package source is unreachable, because the nodes could
   * end up on different releases.
   * @param isPreview leave the node's package lists unchanged
   */
  async available(node: string, isPreview = false): Promise<Result<readonly AvailableUpdate[], Failure>> {
    const found = await this.installer(node).available(isPreview)
    const unread = unreachableSourcesFailure(found.unwrapOr([]))
    return unread === undefined
      ? found
      : fail('refused', unread.message, defined({hint: await this.remedy(node, unread)}))
  }

  install(node: string, run: string): Promise<Result<Applied, Failure>> {
    return this.installer(node).apply(run, true)
  }

  /** @param onWarnings gets the warnings about the backups of the guests, before any guest moves */
  async drain(
    node: string,
    rules: UpgradeRules,
    onWarnings: (warnings: string[]) => void,
  ): Promise<Result<void, Failure>> {
    const plan = await this.drainPlan(node, rules)
    if (plan.isOk()) onWarnings(awayWarnings(node, plan.value.warnings))
    return plan.asyncAndThen((planned) => planned.apply(this.settings.waitOptions())).map(() => undefined)
  }

  async restart(node: string, bootId: string): Promise<Result<void, Failure>> {
    const restarted = await this.execute(node, `test "$(cat ${BOOT_ID})" = "$0" && systemctl reboot`, [bootId])
    return restarted.map(() => undefined)
  }

  async return(
    node: string,
    {deletesSeries}: Pick<UpgradeRules, 'deletesSeries'> = {},
  ): Promise<Result<void, Failure>> {
    const {parallel, waitOptions} = this.settings
    const returns = new ReturnService(this.pve, this.drainSettings(true, deletesSeries))
    const plan = await returns.plan(node, parallel, waitOptions())
    return plan
      .asyncAndThen((planned) => planned.apply(waitOptions()))
      .andThen(({blocked, complete, failed}) => {
        if (complete) return ok(undefined)

        const left = [
          ...blocked.map((guest) => `${guestLabel(guest)}: ${guest.reason}`),
          ...failed.map((guest) => `${guestLabel(guest)}: ${guest.error.message}`),
        ]
        return fail('refused', `${counted(left.length, 'guest')} cannot be migrated back: ${left.join('; ')}`)
      })
  }

  async startGuests(node: string, vmids: readonly number[]): Promise<Result<void, Failure>> {
    const listed = await this.cluster.current({nodes: [node]})
    if (listed.isErr()) return err(listed.error)

    const left: string[] = []
    for (const guest of listed.value.guests.filter(({vmid}) => vmids.includes(vmid))) {
      const started = await this.pve.service(PowerService).power('start', guest, {}, this.settings.waitOptions())
      if (started.isErr()) left.push(`${guestLabel(guest)}: ${started.error.message}`)
    }

    return left.length === 0
      ? ok()
      : fail('refused', `${counted(left.length, 'guest')} did not start: ${left.join('; ')}`)
  }

  /** True if this machine is a running guest of a node. */
  private hasThisMachine(node: string): ResultAsync<boolean, Failure> {
    const isOwn = (guest: Guest): ResultAsync<boolean, Failure> =>
      this.guests.config(guest).map((config) => isThisMachine(guest, config, this.settings))
    return this.cluster
      .current({nodes: [node]})
      .andThen(({guests}) => ResultAsync.combine(guests.filter((guest) => takesMemory(guest)).map(isOwn)))
      .map((answers) => answers.includes(true))
  }

  /**
   * Returns advice for an APT repository that cannot be read. If the node uses the Proxmox enterprise repository
   * without a subscription, suggests the no-subscription repository.
   */
  private async remedy(node: string, {hint}: Failure): Promise<Prose | undefined> {
    const info = this.pve.repository(NodeInfoRepository)
    const known = await ResultAsync.combine([info.packageSources(node), info.subscription(node)] as const)
    const [finding] = known.match(
      ([{sources}, subscription]) => updateFindings([{node, sources, subscription}]),
      () => [],
    )
    return finding?.fix === undefined
      ? hint
      : prose`To use the package repository that needs no subscription: ${finding.fix}`
  }

  private drainPlan(node: string, {deletesSeries, shutDownBlocked, withLocalDisks}: UpgradeRules) {
    const {parallel, waitOptions} = this.settings
    return new DrainService(this.pve, this.drainSettings(withLocalDisks, deletesSeries)).plan(
      node,
      {parallel, blocked: shutDownBlocked ? 'shutdown' : 'fail'},
      waitOptions(),
    )
  }

  private drainSettings(localDisks: boolean, deletesSeries = false): DrainSettings {
    const {drains} = this.settings
    return {...drains, policy: {...drains.policy, localDisks, deletesSeries}, rootShell: this.runAsRoot}
  }

  private installer(node: string): ProgramInstaller {
    return new ProgramInstaller(
      (script, args) => this.execute(node, script, args),
      {strategy: 'dist-upgrade'},
      node,
      this.clock,
      this.settings.waitOptions().signal,
    )
  }

  private execute(node: string, script: string, args: readonly string[] = []): Promise<Result<string, Failure>> {
    return this.runAsRoot(node, ['sh', '-c', script, ...args])
  }

  private readonly runAsRoot = async (node: string, words: readonly string[]): Promise<Result<string, Failure>> => {
    const {nodeRoute, programs} = this.settings
    const target = await nodeRoute(this.pve, node)
    return target.isErr() ? err(target.error) : programs.run(asRoot(target.value, nodeCommand('anyCommand', ...words)))
  }

  /** Reads the members and votes of the cluster. Missing privileges are a failure, because the quorum cannot be calculated without all votes. */
  private clusterView(): ResultAsync<ClusterView, Failure> {
    return this.cluster.status().andThen(({cluster, members}) =>
      cluster === undefined || members.length < 2
        ? ok<ClusterView>({quorate: true, members, votes: new Map(), hasHa: false, isSingle: true})
        : ResultAsync.combine([
            this.nodes.votes(),
            this.nodes.quorumDevice(members.length),
            this.pve.repository(ClusterInfoRepository).ha(),
          ] as const).map(([votes, device, {services}]) => ({
            quorate: cluster.quorate,
            members,
            votes,
            hasHa: services.length > 0,
            ...defined({device}),
          })),
    )
  }

  private activity(node: string, withBackups: boolean): ResultAsync<NonNullable<NodeView['activity']>, Failure> {
    return ResultAsync.combine([
      this.taskList.list(node, {source: 'active'}),
      this.cluster.current({nodes: [node]}),
      this.storages.listAll(node),
      this.pve.repository(ClusterInfoRepository).cephRecovers(),
    ] as const).andThen(([tasks, {guests}, storages, recovers]) => {
      const running = guests.filter((guest) => guest.node === node && takesMemory(guest))
      return this.guestsWithoutBackup(withBackups ? running : []).map((withoutBackup) => ({
        tasks: [
          ...tasks
            .filter(({state, type}) => state === 'running' && !isGuestConsole(type))
            .map(({id = '', type}) => `${type} ${id}`.trimEnd()),
          ...(recovers ? ['Ceph recovery'] : []),
        ],
        guests: running.map((guest) => guestLabel(guest)),
        vmids: running.map(({vmid}) => vmid),
        activeStorages: storages.filter(({active}) => active).map(({storage}) => storage),
        unsaved: withoutBackup,
      }))
    })
  }

  private guestsWithoutBackup(guests: readonly Guest[]): ResultAsync<string[], Failure> {
    if (guests.length === 0) return new ResultAsync(Promise.resolve(ok([])))

    const {suspectBackups, maxBackupAgeSeconds: maxAgeSeconds} = this.settings
    const hasBackup = (subject: GuestFacts, facts: AuditFacts): boolean => {
      const newest = newestGood(subject)
      // Without its saved configuration, the backup may be another guest's.
      if (newest?.saved === undefined || suspectBackups.has(newest.volume)) return false

      const isEmpty = contentFaults(subject, facts).some(({code}) => code === 'no-disks')
      return !isEmpty && facts.nowMs - timeOf(newest) <= maxAgeSeconds * 1000
    }

    return this.pve
      .service(BackupAuditService)
      .collect({vmids: guests.map(({vmid}) => vmid)})
      .map((facts) =>
        facts.audited.filter((subject) => !hasBackup(subject, facts)).map(({guest}) => guestNameOrId(guest)),
      )
  }
}

/**
 * Returns the error for a node that cannot enter maintenance mode. That mode is required, because high availability
 * (HA) would otherwise move migrated guests straight back to the node.
 */
function noMaintenance(node: string, {message}: Failure): Failure {
  return failure('refused', `cannot put ${node} into maintenance mode, so HA keeps its guests there: ${message}`, {
    hint: prose`Run this on a node as root, then try again: ${runOn('node')`${maintenanceCommand(node, true)}`}`,
  })
}

function awayWarnings(node: string, warnings: readonly Prose[]): string[] {
  return warnings.map((warning) => `while the guests are off ${node}: ${String(warning)}`)
}
