import {err, ok, type Result} from 'neverthrow'
import {hasBootedSince, recentlyAsked, type ShutdownRecord} from '../../domain/cluster-power/record.js'
import type {ClusterStatus} from '../../domain/cluster/resources.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {WakeTarget} from '../../domain/node/wake-on-lan.js'
import {awakeTime} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import {NodePowerRepository, NodeRepository} from '../../repositories/node/nodes.js'
import type {Pve} from '../../repositories/pve.js'
import {TRANSIENT_FAILURES} from '../node/power.js'
import {pollingOptions, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'

/** Sends a Wake-on-LAN packet from this machine. */
export type SendWake = (target: WakeTarget) => Promise<Result<void, Failure>>

const POLL_MS = 2000
/** A packet is lost on a node that is still shutting down, or behind a switch that is still booting. */
const REPEAT_MS = 20_000

/** Wakes the nodes of a cluster, and waits for them. An instance serves one start. */
export class NodeWaker extends Service {
  private readonly woken = new Set<string>()
  /** The nodes that were asked to shut down, and have not been seen to do it. */
  private readonly goingDown: Set<string>
  private readonly lastWake = new Map<string, number>()
  private readonly warned = new Set<string>()

  constructor(
    pve: Pve,
    private readonly record: ShutdownRecord | undefined,
    private readonly send: SendWake,
  ) {
    super(pve)
    this.goingDown = new Set(record && recentlyAsked(record, this.clock.now()))
  }

  /**
   * Waits for the nodes that were up before the shutdown, or without a record for those that it wakes. At the deadline,
   * a quorum is enough. Fails with `timeout` if there is none.
   */
  async wake(options: WaitOptions): Promise<Result<{woken: string[]; missing: string[]}, Failure>> {
    let missing: string[] = []
    let obstacle: string | undefined
    const poll = async (): Promise<Result<void, Failure> | undefined> => {
      const status = await this.cluster.status()
      if (status.isErr()) {
        if (options.signal?.aborted === true) return undefined
        if (this.record === undefined || !TRANSIENT_FAILURES.has(status.error.kind)) return err(status.error)

        obstacle = status.error.message
        options.onStep?.({text: 'waiting for a node to respond'})
        await this.wakeFromHere(options)
        return undefined
      }

      await this.wakeThroughCluster(status.value, options)
      missing = await this.missingNodes(status.value)
      const leaving = missing.filter((node) => this.goingDown.has(node))
      obstacle = undefined
      if (status.value.cluster?.quorate === false) obstacle = 'the cluster has no quorum'
      else if (leaving.length > 0) obstacle = `still shutting down: ${leaving.join(', ')}`
      if (obstacle === undefined && missing.length === 0) return ok()

      options.onStep?.({text: `waiting for ${missing.length > 0 ? missing.join(', ') : 'quorum'}`})
      return undefined
    }

    const waited = await until(poll, pollingOptions(options, this.clock, POLL_MS, 'the nodes'))
    if (waited.isErr() && waited.error.kind !== 'timeout') return err(waited.error)
    if (waited.isErr() && obstacle !== undefined) {
      const hint = 'Switch the nodes on, and run the command again'
      return err({...waited.error, message: `${waited.error.message}: ${obstacle}`, hint})
    }

    return ok({woken: [...this.woken].toSorted(), missing})
  }

  private async missingNodes({members}: ClusterStatus): Promise<string[]> {
    const expected = this.record?.nodes.map(({node}) => node) ?? [...this.woken]
    const awaited = members.filter(({node}) => expected.includes(node))
    const areBack = await Promise.all(awaited.map(({node, online}) => this.isBack(node, online)))
    return awaited.filter((_, index) => !areBack[index]).map(({node}) => node)
  }

  private async isBack(node: string, isMember: boolean): Promise<boolean> {
    if (!isMember) {
      this.goingDown.delete(node)
      return false
    }

    // A node joins the cluster before its API responds.
    const usage = await this.pve.repository(NodeRepository).status(node)
    if (usage.isErr()) return usage.error.kind === 'permission'
    if (this.record === undefined || !this.goingDown.has(node)) return true

    const hasBooted = hasBootedSince(this.record, node, usage.value.uptimeSeconds ?? 0, this.pve.serverClock.now())
    const hasStayedUp = !recentlyAsked(this.record, this.clock.now()).includes(node)
    if (hasBooted || hasStayedUp) this.goingDown.delete(node)
    return hasBooted || hasStayedUp
  }

  private async wakeFromHere(options: WaitOptions): Promise<void> {
    for (const {node, wake} of this.record?.nodes ?? []) {
      if (!this.isDue(`here ${node}`)) continue

      const sent = wake === undefined ? fail('refused', 'it has no MAC address for Wake-on-LAN') : await this.send(wake)
      this.noteWake(node, sent, options)
    }
  }

  /** A node also reaches networks that the broadcasts of this machine do not. */
  private async wakeThroughCluster({members}: ClusterStatus, options: WaitOptions): Promise<void> {
    for (const {node} of members.filter(({online}) => !online)) {
      if (this.isDue(node)) this.noteWake(node, await this.pve.repository(NodePowerRepository).wake(node), options)
    }
  }

  private isDue(key: string): boolean {
    const now = awakeTime(this.clock)
    if (now - (this.lastWake.get(key) ?? -Infinity) < REPEAT_MS) return false

    this.lastWake.set(key, now)
    return true
  }

  private noteWake(node: string, sent: Result<unknown, Failure>, {onNote, signal}: WaitOptions): void {
    if (sent.isOk()) this.woken.add(node)
    if (sent.isOk() || this.warned.has(node) || signal?.aborted === true) return

    this.warned.add(node)
    onNote?.(`switch ${node} on yourself: ${sent.error.message}`)
  }
}
