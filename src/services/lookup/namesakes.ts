import {ok, type Result} from 'neverthrow'
import {byVmid, type Guest} from '../../domain/guest.js'
import {pollDelay} from '../../domain/task/task.js'
import {awakeTime} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import {Service} from '../service.js'

/** How long to wait for another client to rename its guest, if both clients have used the same name. */
const RENAME_WAIT_MS = 10_000

/**
 * Detects guests that several clients give the same name at the same time. Names cannot be reserved, so each client
 * checks again after naming its guest, and the last one sees the conflict.
 */
export class NameConflicts extends Service {
  /**
   * Returns the other guest that wins a name conflict; undefined if this guest can keep its name.
   * @param conflicts returns false for a guest that may share the name
   */
  async owner(
    guest: Pick<Guest, 'name' | 'vmid'>,
    signal?: AbortSignal,
    conflicts: (other: Guest) => boolean = () => true,
  ): Promise<Guest | undefined> {
    let other: Guest | undefined
    const poll = async (): Promise<Result<Guest | undefined, never> | undefined> => {
      other = await this.other(guest, conflicts)
      // If both clients detect the conflict, the guest with the lower VMID keeps the name.
      return other === undefined || other.vmid < guest.vmid ? ok(other) : undefined
    }

    const {clock} = this
    const deadline = awakeTime(clock) + RENAME_WAIT_MS
    const settled = await until(poll, {clock, deadline, late: () => ok(other), pauseMs: pollDelay, signal})
    return settled.unwrapOr(other)
  }

  private async other(
    {name, vmid}: Pick<Guest, 'name' | 'vmid'>,
    conflicts: (other: Guest) => boolean,
  ): Promise<Guest | undefined> {
    const current = await this.cluster.current({})
    const guests = current.map((resources) => resources.guests.filter(conflicts)).unwrapOr([])
    const [other] = guests.filter((candidate) => candidate.name === name && candidate.vmid !== vmid).sort(byVmid)
    if (other === undefined) return undefined

    // If a node did not respond, the list may contain old names of its guests.
    const config = (await this.guests.config(other)).unwrapOr<Record<string, unknown>>({})
    return (config['name'] ?? config['hostname']) === name ? other : undefined
  }
}

/** Returns a fallback name for a guest that lost a name conflict: `web.lab` becomes `web-105.lab`. */
export function fallbackName(name: string, vmid: number): string {
  return name.replace(/^[^.]*/, (host) => `${host}-${vmid}`)
}
