import {err, ok, type Result} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {chooseVmid, freeVmid, type VmidSpan} from '../../domain/guest/vmid.js'
import {isVmidRetired, isVmidTaken} from '../../repositories/failure.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'

/** Limits the requests that look for an unused VMID outside a configured range. */
const MAX_SKIPPED = 100

/** A new guest with a fixed VMID, or with a range to choose from. Without either, it gets the lowest free VMID. */
interface VmidRequest {
  readonly vmid?: number
  readonly span?: VmidSpan
}

/** Chooses VMIDs for new guests. They cannot be reserved, so a VMID is only certain when the guest exists. */
export class VmidPicker extends Service {
  /** VMIDs already picked in this run, so that parallel creations never get the same VMID. */
  private readonly given = new Set<number>()

  /** Reserves VMIDs for other guests of this run, so that they are not picked. */
  reserve(vmids: readonly number[]): void {
    for (const vmid of vmids) this.give(vmid)
  }

  /** VMIDs to try first, for guests that are planned together. */
  async suggest(
    requests: readonly VmidRequest[],
    guests: readonly Pick<Guest, 'vmid'>[],
  ): Promise<Result<number[], Failure>> {
    const used = new Set([...this.given, ...compact([...guests, ...requests].map(({vmid}) => vmid))])
    const vmids: number[] = []
    let next: number | undefined
    for (const {span, vmid} of requests) {
      let free = vmid ?? (span === undefined ? undefined : freeVmid(span, used))
      if (free === undefined) {
        if (next === undefined) {
          const suggested = await this.cluster.nextId()
          if (suggested.isErr()) return err(suggested.error)

          next = suggested.value
        }

        while (used.has(next)) next++
        free = next
      }

      used.add(free)
      vmids.push(this.give(free))
    }

    return ok(vmids)
  }

  /**
   * Picks a free VMID in the datacenter's range: the lowest one at first, then from a growing pool after each conflict.
   * @param lost VMIDs that other clients took first
   * @param span pick from this range instead; fails with `no-capacity` if it is full
   */
  async pick(lost: ReadonlySet<number>, span?: VmidSpan): Promise<Result<number, Failure>> {
    if (span !== undefined) return this.pickFrom(span, lost)

    const suggested = await this.cluster.nextId()
    if (suggested.isErr()) return suggested
    if (lost.size === 0 && !this.given.has(suggested.value)) return ok(this.give(suggested.value))

    const [resources, range] = await Promise.all([this.cluster.resources('vm'), this.cluster.vmidRange()])
    // Without the privilege to read the range, only the server's suggestion is certain to be valid.
    if (range.isErr()) return suggested

    const used = resources.isOk() ? resources.value.guests.map(({vmid}) => vmid) : []
    return ok(this.choose(suggested.value, lost, used, range.value.upper))
  }

  /** Excludes a VMID that the datacenter does not reuse, and all unusable ones that directly follow it. */
  async skipRetired(first: number, span?: VmidSpan): Promise<void> {
    this.give(first)
    for (let vmid = first + 1; vmid <= (span?.last ?? first + MAX_SKIPPED); vmid++) {
      const checked = await this.cluster.checkNewVmid(vmid)
      if (checked.isOk() || !(isVmidRetired(checked.error) || isVmidTaken(checked.error))) return

      this.give(vmid)
    }
  }

  private async pickFrom(span: VmidSpan, lost: ReadonlySet<number>): Promise<Result<number, Failure>> {
    const resources = await this.cluster.resources('vm')
    if (resources.isErr()) return err(resources.error)

    const used = resources.value.guests.map(({vmid}) => vmid)
    const lowest = freeVmid(span, new Set([...used, ...lost, ...this.given]))
    if (lowest !== undefined) return ok(this.choose(lowest, lost, used, span.last + 1))
    return fail('no-capacity', `no VMID from ${span.first} to ${span.last} is free`, {
      hint: 'Pass another VMID or range to --vmid, or extend vmids in the configuration',
      details: {field: 'vmids', first: span.first, last: span.last},
    })
  }

  private choose(lowest: number, lost: ReadonlySet<number>, used: readonly number[], upper: number): number {
    const taken = new Set([...used, ...lost, ...this.given])
    let next = lowest
    while (taken.has(next) && next + 1 < upper) next++
    return this.give(chooseVmid(next, lost.size, taken, {lower: next, upper}, () => this.clock.random()))
  }

  /** Marks a VMID as chosen, before another guest of this run can choose it. */
  private give(vmid: number): number {
    this.given.add(vmid)
    return vmid
  }

  /** Backs off after another client took the VMID. The pause grows with each attempt. */
  pause(times: number, {signal}: WaitOptions): Promise<void> {
    return this.clock.sleep(this.clock.random() * Math.min(2000, 50 * 2 ** times), signal)
  }
}
