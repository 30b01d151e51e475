import {err, ok, type Result} from 'neverthrow'
import type {ClusterMember} from '../../../domain/cluster/resources.js'
import {keepsQuorum, type QuorumDevice} from '../../../domain/cluster/votes.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import type {AvailableUpdate} from '../../core/settings/update.js'

/** The risks that the user has agreed to take when upgrading a node. */
export interface UpgradeRules {
  readonly allowQuorumLoss: boolean
  readonly withoutBackups: boolean
  /** Shut down guests that cannot be moved, and start them again afterwards. */
  readonly shutDownBlocked: boolean
  readonly withLocalDisks: boolean
  /** Delete the snapshots of series that keep a guest from moving. */
  readonly deletesSeries?: boolean
  /** Reboot a single node if it needs that. The nodes of a cluster are always rebooted. */
  readonly reboot?: boolean
}

/**
 * The phase of a node upgrade. A phase is recorded before it begins, so after an interruption it may be partly or fully
 * done.
 */
export type UpgradePhase = 'check' | 'drain' | 'install' | 'installed' | 'restart' | 'return'

export interface UpgradeProgress {
  readonly phase: UpgradePhase
  readonly rules: UpgradeRules
  /** The package updates that were available when the node upgrade started. */
  readonly updates?: readonly AvailableUpdate[]
  /** The package updates that this node upgrade has installed. */
  readonly installed?: readonly AvailableUpdate[]
  /** Warnings about updates that were not installed, with the reasons. */
  readonly warnings?: readonly string[]
  /** Warnings about the backups of the migrated guests. */
  readonly drainWarnings?: readonly string[]
  /** Storages that were active before the node upgrade. They must be active again before the guests are moved back. */
  readonly storages?: readonly string[]
  /** The node's boot ID before the reboot. A different ID means that the node has rebooted. */
  readonly bootId?: string
  /** Set for a single node, whose guests stay on it. */
  readonly isSingle?: true
  /** The VMIDs of the guests that ran on a single node before its reboot. */
  readonly running?: readonly number[]
  /** The newest `startall` task of a single node before its reboot. */
  readonly earlierStartAll?: string
}

/** The state of the cluster as reported by one of its members. */
export interface ClusterView {
  readonly quorate: boolean
  readonly members: readonly ClusterMember[]
  readonly votes: ReadonlyMap<string, number>
  readonly device?: QuorumDevice
  /** True if the cluster has HA guests. HA fences (resets) nodes that lose quorum. */
  readonly hasHa: boolean
  /** Set if there is no other node to which guests could move. */
  readonly isSingle?: true
}

/** The state of a node's operating system. */
export interface SystemView {
  /** The kernel's boot ID, which changes with every boot. */
  readonly bootId: string
  readonly needsRestart: boolean
  /** Set if homelab runs on the node itself. */
  readonly isThisMachine?: true
}

/** The present state of a node. */
export interface NodeView {
  readonly node: string
  readonly cluster: Result<ClusterView, Failure>
  readonly system: Result<SystemView, Failure>
  /** The node's tasks, running guests and active storages. Absent if the node's API does not answer. */
  readonly activity?: {
    readonly tasks: readonly string[]
    /** The names of the guests that are running on the node. */
    readonly guests: readonly string[]
    readonly vmids?: readonly number[]
    readonly activeStorages: readonly string[]
    /** The node's guests that have no recent backup. Only checked before the node upgrade starts. */
    readonly unsaved?: readonly string[]
  }
  /** The newest `startall` task of a single node, and the node's `startall-onboot-delay`. */
  readonly startAll?: {readonly upid?: string; readonly isRunning: boolean; readonly delayMs: number}
}

/** `startall` begins within seconds after the API answers and its delay has passed, unless the owner has masked it. */
const START_ALL_MS = 90_000

/** The next safe step of a node upgrade, or the condition that it has to wait for. */
export type NextUpgradeStep =
  | {readonly act: 'drain' | 'finish' | 'install'}
  /** With `patienceMs`, the `startall` of this boot has not begun, and gets that long to appear. */
  | {readonly act: 'return'; readonly patienceMs?: number}
  | {readonly act: 'restart'; readonly bootId: string}
  | {readonly waitFor: string; readonly problem?: Failure}

/**
 * Returns the next safe step of a node upgrade. Fails with `no-quorum` if rebooting the node would risk the cluster's
 * quorum. Fails with `refused` if guests lack a recent backup, or if guests were started on the node after it was
 * emptied.
 * @param requested true if this process has already requested the reboot
 */
export function nextUpgradeStep(
  progress: UpgradeProgress,
  view: NodeView,
  requested: boolean,
): Result<NextUpgradeStep, Failure> {
  const {phase, rules} = progress
  const {cluster, node, system} = view
  if (phase === 'return') return ok(stepAfterUpgrade(progress, view))
  if (system.isErr()) {
    const waitFor = phase === 'restart' ? `${node} to come back` : `${node} to answer over SSH`
    return ok({waitFor, problem: system.error})
  }

  const restarted = phase === 'restart' && system.value.bootId !== progress.bootId
  if (restarted) return ok(stepAfterUpgrade(progress, view))

  const isSingle = progress.isSingle ?? cluster.unwrapOr(undefined)?.isSingle ?? false
  const willRestart = system.value.needsRestart && (!isSingle || rules.reboot === true)
  if (phase === 'installed' && !willRestart) return ok(isSingle ? {act: 'finish'} : stepAfterUpgrade(progress, view))
  if (phase === 'restart' && requested) return ok({waitFor: `${node} to restart`})
  if (cluster.isErr()) return ok({waitFor: 'the cluster to answer', problem: cluster.error})

  const {activity} = view
  if (activity === undefined) return ok({waitFor: `the Proxmox VE services of ${node} to answer`})
  if (phase === 'check' && progress.updates?.length === 0 && !willRestart) return ok({act: 'finish'})

  const risk = quorumRisk(node, cluster.value, rules) ?? selfRisk(node, system.value, cluster.value, rules)
  if (risk !== undefined) return err(risk)

  const unsaved = phase === 'check' ? missingBackupFailure(node, activity.unsaved) : undefined
  if (unsaved !== undefined) return err(unsaved)
  if (activity.tasks.length > 0) return ok({waitFor: `these tasks on ${node} to finish: ${activity.tasks.join(', ')}`})
  if (isSingle && phase === 'check') return ok({act: 'install'})
  if (phase === 'check' || phase === 'drain') return ok({act: 'drain'})
  if (activity.guests.length > 0 && !isSingle) {
    return fail('refused', `guests were started on ${node} during its upgrade: ${activity.guests.join(', ')}`, {
      hint: prose`Migrate those guests first: ${homelab`proxmox node drain ${node}`}`,
    })
  }

  return ok(phase === 'install' ? {act: 'install'} : {act: 'restart', bootId: system.value.bootId})
}

/** Returns a `no-quorum` failure if shutting down the node would endanger the cluster, or undefined if it is safe. */
export function quorumRisk(
  node: string,
  cluster: ClusterView,
  rules: Pick<UpgradeRules, 'allowQuorumLoss'>,
): Failure | undefined {
  const {device, hasHa, members, quorate, votes} = cluster
  if (cluster.isSingle) return undefined

  const refuse = (message: string, hint: Prose): Failure => ({kind: 'no-quorum', message, hint})
  if (!quorate) {
    return refuse(
      'the cluster has no quorum',
      prose`Start the other nodes first. To check them: ${homelab`proxmox cluster status`}`,
    )
  }

  const {all, keeps, left} = keepsQuorum(members, node, votes, device)
  if (keeps) return undefined

  const problem = `without ${node} the cluster has no quorum: ${left} of ${all} votes are left`
  if (!rules.allowQuorumLoss) {
    return refuse(
      problem,
      members.length === 2 && device === undefined
        ? 'Add a quorum device (pvecm qdevice setup), or use --allow-quorum-loss. Without quorum, no guest can be started or changed until the node is back'
        : prose`Start the other nodes and the quorum device first. To check them: ${homelab`proxmox cluster status`}`,
    )
  }

  return hasHa
    ? refuse(
        `${problem}, and the HA watchdog would reset the other nodes`,
        prose`Remove the guests from HA first. To list them: ${homelab`proxmox ha list`}`,
      )
    : undefined
}

/** Returns a `refused` failure if the upgrade may reboot the machine that runs it. */
export function selfRisk(
  node: string,
  {isThisMachine}: Pick<SystemView, 'isThisMachine'>,
  {isSingle}: ClusterView,
  {reboot}: UpgradeRules,
): Failure | undefined {
  if (!isThisMachine || (isSingle && !reboot)) return undefined

  const hint = isSingle
    ? prose`Install the updates without a reboot: ${homelab`autopilot upgrade-nodes`}. Then reboot the node, which starts the guests that have onboot: ${homelab`proxmox node reboot ${node} --force`}. Or use --reboot from another machine`
    : 'Run the upgrade from another machine, or from a VM that can be migrated'
  return failure('refused', `homelab runs on ${node}, and would stop when ${node} restarts`, {hint})
}

export function missingBackupFailure(
  node: string,
  unsaved: readonly string[] = [],
  lacksConfigFile = false,
): Failure | undefined {
  const backUp = lacksConfigFile ? homelab`proxmox backup run ${unsaved}` : homelab`autopilot backup run`
  return unsaved.length === 0
    ? undefined
    : failure('refused', `guests on ${node} have no recent backup: ${unsaved.join(', ')}`, {
        hint: prose`Back them up first (${backUp}), or use --without-backups`,
      })
}

/**
 * Returns the next step after a node has installed its updates. The upgrade waits until the node and its storages are
 * online, and then migrates the guests back.
 */
function stepAfterUpgrade(progress: UpgradeProgress, {activity, cluster, node, startAll}: NodeView): NextUpgradeStep {
  const {earlierStartAll, isSingle, phase, storages = []} = progress
  if (cluster.isErr()) return {waitFor: 'the cluster to answer', problem: cluster.error}

  const {members, quorate} = cluster.value
  if (!members.some((member) => member.node === node && member.online)) return {waitFor: `${node} to join the cluster`}
  if (!quorate) return {waitFor: 'the cluster to have quorum'}
  if (activity === undefined) return {waitFor: `the Proxmox VE services of ${node} to start`}

  // Proxmox VE first starts the guests with onboot, in their order.
  if (isSingle && startAll?.isRunning !== false) return {waitFor: `${node} to start its guests`}

  const missing = storages.filter((storage) => !activity.activeStorages.includes(storage))
  if (missing.length > 0) return {waitFor: `these storages on ${node} to become active: ${missing.join(', ')}`}

  const isPending = isSingle && phase === 'restart' && startAll !== undefined && startAll.upid === earlierStartAll
  return {act: 'return', ...(isPending && {patienceMs: startAll.delayMs + START_ALL_MS})}
}
