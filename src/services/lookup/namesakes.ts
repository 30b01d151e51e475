import {ok, type Result} from 'neverthrow'
import {byVmid, type Guest} from '../../domain/guest.js'
import {pollDelay} from '../../domain/task/task.js'
import {until} from '../../domain/time/until.js'
import {Service} from '../service.js'

/** How long to wait for another client to rename its guest, if both clients have used the same name. */
const PATIENCE_MS = 10_000

/**
 * Detects names that several clients use at the same time. Names cannot be reserved, so all of them find the name free. Each
 * client checks again after its guest has the name, so that the last one sees the others.
 */
export class Namesakes extends Service {
  /** Returns the guest that keeps the name of this one; undefined if this one does. */
  async owner(guest: Pick<Guest, 'name' | 'vmid'>, signal?: AbortSignal): Promise<Guest | undefined> {
    let other: Guest | undefined
    const look = async (): Promise<Result<Guest | undefined, never> | undefined> => {
      other = await this.other(guest)
      // If both clients look at the same time, the guest with the lower VMID stays.
      return other === undefined || other.vmid < guest.vmid ? ok(other) : undefined
    }
    const {clock} = this
    const deadline = clock.now() + PATIENCE_MS
    await until(look, {clock, deadline, late: () => ok(other), pauseMs: pollDelay, signal})
    return other
  }

  private async other({name, vmid}: Pick<Guest, 'name' | 'vmid'>): Promise<Guest | undefined> {
    const current = await this.cluster.current({})
    const guests = current.map((resources) => resources.guests).unwrapOr([])
    const [other] = guests.filter((candidate) => candidate.name === name && candidate.vmid !== vmid).sort(byVmid)
    if (other === undefined) return undefined
    // If a node did not answer, the list may contain old names of its guests.
    const config = (await this.guests.config(other)).unwrapOr<Record<string, unknown>>({})
    return (config['name'] ?? config['hostname']) === name ? other : undefined
  }
}

/** Returns a name for a guest that has to leave its own: `web.lab` becomes `web-105.lab`. */
export function spareName(name: string, vmid: number): string {
  return name.replace(/^[^.]*/, (host) => `${host}-${vmid}`)
}
