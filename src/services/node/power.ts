import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {keepsQuorum} from '../../domain/cluster/votes.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import type {DrainJournal} from '../../domain/migration/journal.js'
import {nodeNotFound} from '../../domain/node/node.js'
import {takesMemory} from '../../domain/placement/facts.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {NodeRepository, NodePowerRepository} from '../../repositories/node/nodes.js'
import type {Pve} from '../../repositories/pve.js'
import {makePlan, type ApplyOptions, type Plan, type TaskResult} from '../operation/plan.js'
import {checkDeadline} from '../operation/wait-options.js'
import {Service} from '../service.js'

export type NodePowerVerb = 'reboot' | 'shutdown' | 'wake'

interface NodePowerPreview {
  readonly node: string
  readonly verb: NodePowerVerb
  /** False if there is nothing to do. */
  readonly changed: boolean
}

export interface NodePowerChange extends NodePowerPreview, TaskResult {
  /** `asked`: the command did not wait. `back`: the node has booted, belongs to the cluster again, and reports its usage. */
  readonly state: 'asked' | 'back' | 'off' | 'online'
  readonly seconds: number
}

const POLL_MS = 2000
/** Failures that are normal while a node restarts. */
export const TRANSIENT_FAILURES: ReadonlySet<Failure['kind']> = new Set([
  'node-offline',
  'outcome-unknown',
  'protocol-error',
  'unreachable',
])

interface NodeState {
  /** True if the node is connected to the cluster. */
  readonly member: boolean
  /** True if the node also reports its usage. */
  readonly online: boolean
  /** True if no other node is online. */
  readonly alone: boolean
  readonly uptimeSeconds?: number
}

/** Reboots, shuts down and wakes nodes. Refuses to stop a node that runs guests or that the quorum needs. */
export class NodePowerService extends Service {
  private readonly nodes = this.pve.repository(NodeRepository)
  private readonly machines = this.pve.repository(NodePowerRepository)

  /** @param journals of drains */
  constructor(
    pve: Pve,
    private readonly journals: (node: string) => {read(): Result<DrainJournal | undefined, Failure>},
  ) {
    super(pve)
  }

  plan(
    verb: NodePowerVerb,
    node: string,
    force: boolean,
  ): ResultAsync<Plan<NodePowerPreview, NodePowerChange>, Failure> {
    return new ResultAsync(this.check(verb, node, force)).map(async (changed) =>
      makePlan({
        preview: {node, verb, changed},
        changes: changed,
        warnings: changed && verb === 'shutdown' ? await this.wakeWarnings(node) : [],
        apply: (options) => new ResultAsync(this.run(verb, node, options)),
      }),
    )
  }

  /**
   * Refuses to switch off a node while guests are running on it, except those that a drain has left there, or if the cluster
   * would lose its quorum.
   * @returns false if there is nothing to do
   */
  async check(verb: NodePowerVerb, node: string, force: boolean): Promise<Result<boolean, Failure>> {
    const status = await this.cluster.status()
    if (status.isErr()) return err(status.error)

    const {cluster, members} = status.value
    const member = members.find((nodeEntry) => nodeEntry.node === node)
    if (member === undefined) return err(nodeNotFound(node, members))
    if (verb === 'wake') return ok(!member.online)
    if (!member.online) {
      return verb === 'shutdown'
        ? ok(false)
        : fail('node-offline', `node ${node} is offline`, {
            hint: prose`To switch it on: ${homelab`proxmox node wake ${node}`}`,
            details: {node},
          })
    }

    if (force) return ok(true)

    const resourcesRead = await this.cluster.current({nodes: [node]})
    if (resourcesRead.isErr()) return err(resourcesRead.error)

    const journal = this.journals(node).read()
    if (journal.isErr()) return err(journal.error)

    const here = await this.running(
      resourcesRead.value.guests.filter((guest) => guest.node === node && takesMemory(guest)),
      journal.value,
    )
    if (here.length > 0) {
      const single = members.length < 2
      return fail('refused', `guests are running on ${node}: ${here.map((guest) => guestLabel(guest)).join(', ')}`, {
        hint: single
          ? 'Shut them down first, or use --force: Proxmox VE then shuts them down'
          : prose`Move them first: ${homelab`proxmox node drain ${node}`}; or use --force`,
        details: {node, guests: here.map(({vmid}) => vmid)},
      })
    }

    if (cluster === undefined || members.length < 2) return ok(true)

    // Without permission to read the votes, each node counts as one.
    const votes = (await this.nodes.votes()).unwrapOr(new Map<string, number>())
    const device = (await this.nodes.quorumDevice(members.length)).unwrapOr(undefined)
    const {all, keeps, left} = keepsQuorum(members, node, votes, device)
    return keeps
      ? ok(true)
      : fail('no-quorum', `without ${node} the cluster has no quorum: ${left} of ${all} votes are left`, {
          hint: prose`Start the other nodes first, or use --force. See: ${homelab`proxmox cluster status`}`,
          details: {node, votesLeft: left, votes: all},
        })
  }

  /** Warns about a missing MAC address, which can be set only while the node is on. A failed request gives no warning. */
  private async wakeWarnings(node: string): Promise<Prose[]> {
    const target = await this.machines.wakeTarget(node)
    if (target.isErr() || target.value !== undefined) return []

    // Only another node can send the packet.
    const status = await this.cluster.status()
    if (status.isErr() || status.value.members.length < 2) return []

    const setAddress = homelab`proxmox api put ${`/nodes/${node}/config`} -d wakeonlan=MAC`
    return [
      prose`${node} has no MAC address for Wake-on-LAN, so node wake cannot power it on. Set one while the node is on: ${setAddress}`,
    ]
  }

  /**
   * The running guests of a node, except those that a drain left there or shut down. The guest list is a few seconds
   * old, and may still show the latter as running.
   */
  private async running(guests: readonly Guest[], journal: DrainJournal | undefined): Promise<Guest[]> {
    if (journal?.phase !== 'drained') return [...guests]

    const left = new Set(journal.left)
    const shut = new Set(journal.steps.filter(({action}) => action === 'shutdown').map(({vmid}) => vmid))
    const found: Guest[] = []
    for (const guest of guests) {
      if (left.has(guest.vmid)) continue

      const status = shut.has(guest.vmid) ? (await this.guests.status(guest)).unwrapOr('unknown') : guest.status
      if (status !== 'stopped') found.push(guest)
    }

    return found
  }

  private async run(
    verb: NodePowerVerb,
    node: string,
    {detach = false, ...waitOptions}: ApplyOptions,
  ): Promise<Result<NodePowerChange, Failure>> {
    const before = await this.stateOf(node)
    if (before.isErr()) return err(before.error)
    if (verb === 'wake' && before.value.member) {
      return ok({node, verb, state: 'online', changed: false, seconds: 0})
    }

    if (verb === 'shutdown' && !before.value.member) {
      return ok({node, verb, state: 'off', changed: false, seconds: 0})
    }

    const sentAt = this.clock.now()
    const sent: Result<unknown, Failure> = await (verb === 'wake'
      ? this.machines.wake(node)
      : this.machines.command(node, verb))
    // A node that shuts down may be off before its response arrives.
    if (sent.isErr() && (verb === 'wake' || sent.error.kind !== 'outcome-unknown')) return err(sent.error)
    if (detach) return ok({node, verb, state: 'asked', changed: true, seconds: 0})

    const goal = verb === 'shutdown' ? 'off' : 'back'
    const what = verb === 'shutdown' ? `${node} to shut down` : `${node} to come back`
    waitOptions.onStep?.({text: `waiting for ${what}`})
    let wasOff = !before.value.online
    const stopped = (): Failure | undefined => {
      const waitFailure = checkDeadline(waitOptions, this.clock, what)
      return (
        waitFailure && {
          ...waitFailure,
          details: {node},
          hint: prose`The request was sent. To check: ${homelab`proxmox node list`}`,
        }
      )
    }

    for (;;) {
      const seen = await this.stateOf(node)
      if (seen.isErr() && waitOptions.signal?.aborted === true) return err(stopped() ?? seen.error)

      const elapsed = this.clock.now() - sentAt
      if (seen.isErr() && !TRANSIENT_FAILURES.has(seen.error.kind)) return err(seen.error)

      // When the last node is off, nothing responds at all.
      const online = seen.isOk() && seen.value.online
      const uptime = seen.isOk() ? seen.value.uptimeSeconds : undefined
      const done =
        goal === 'off'
          ? seen.match(
              ({member}) => !member,
              () => before.value.alone,
            )
          : online &&
            uptime !== undefined &&
            (verb === 'wake' || isNewBoot(uptime, elapsed, wasOff, before.value.uptimeSeconds))
      if (done) return ok({node, verb, state: goal, changed: true, seconds: Math.round(elapsed / 1000)})

      wasOff ||= !online
      const waitFailure = stopped()
      if (waitFailure !== undefined) return err(waitFailure)

      await this.clock.sleep(waitOptions.pollIntervalMs ?? POLL_MS, waitOptions.signal)
    }
  }

  private async stateOf(node: string): Promise<Result<NodeState, Failure>> {
    const status = await this.cluster.status()
    if (status.isErr()) return err(status.error)

    const {members} = status.value
    const member = members.find((nodeEntry) => nodeEntry.node === node)
    if (member === undefined) return err(nodeNotFound(node, members))

    const resourcesRead = await this.cluster.resources('node')
    return resourcesRead.map(({nodes}) => {
      const own = nodes.find((nodeEntry) => nodeEntry.node === node)
      return {
        member: member.online,
        online: member.online && own?.status === 'online',
        alone: members.every((other) => other.node === node || !other.online),
        ...(own?.uptimeSeconds !== undefined && {uptimeSeconds: own.uptimeSeconds}),
      }
    })
  }
}

/**
 * True if the node has rebooted since the command was sent: its uptime has dropped, or is shorter than the elapsed
 * time. The second rule only applies once the node was seen offline, because a node that is shutting down reports its
 * old uptime for a few seconds.
 */
export function isNewBoot(uptimeSeconds: number, elapsedMs: number, wasOff: boolean, before?: number): boolean {
  if (before !== undefined && uptimeSeconds < before) return true
  return uptimeSeconds * 1000 < elapsedMs && (wasOff || before === undefined)
}
