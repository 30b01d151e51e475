import {err, ok, type Result} from 'neverthrow'
import {isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import {byVmid, type Guest} from '../../domain/guest.js'
import {configuredName} from '../../domain/guest/identity.js'
import {readOrigin} from '../../domain/guest/origin.js'
import {pollDelay} from '../../domain/task/task.js'
import {awakeTime} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import {Service} from '../service.js'

/** How long to wait for another client to rename its guest, if both clients have used the same name. */
const RENAME_WAIT_MS = 10_000
/** The same if its guest is marked as unfinished, so that the client is probably still at work. */
export const UNFINISHED_WAIT_MS = 120_000
/** For how long after its request a guest may still be in the hands of its client. This includes the time of a clone. */
const NEW_GUEST_MS = 15 * 60_000

interface Namesake {
  readonly guest: Guest
  /** How long its client may still take to give up the name, in ms. */
  readonly patienceMs: number
  /** True if homelab has just created the guest, and has not started it. */
  readonly isNew?: boolean
}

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
    const {clock} = this
    const startMs = awakeTime(clock)
    let winner: Guest | undefined

    const poll = async (): Promise<{readonly winner: Guest | undefined} | undefined> => {
      const others = await this.others(guest, conflicts)
      const waitedMs = awakeTime(clock) - startMs
      if (others.isErr()) return isOutcomeUnknown(others.error) && waitedMs < RENAME_WAIT_MS ? undefined : {winner}

      // If both clients detect the conflict, the guest with the lower VMID keeps the name.
      const staying = others.value.find((other) => other.guest.vmid < guest.vmid || waitedMs >= other.patienceMs)
      winner = (staying ?? others.value[0])?.guest
      return winner === undefined || staying !== undefined ? {winner} : undefined
    }

    return (await until(poll, {clock, late: () => ({winner}), pauseMs: pollDelay, signal})).winner
  }

  /** How long it may take until all but one of these guests have given up their common name, in ms. */
  async patienceFor(guests: readonly Guest[]): Promise<number> {
    const namesakes = await Promise.all(guests.map((guest) => this.confirm(guest, 0)))
    // A guest that needs no step after its task is never marked as unfinished, although its client may be at work.
    if (namesakes.some((read) => read.isOk() && read.value?.isNew === true)) return UNFINISHED_WAIT_MS

    return Math.max(...namesakes.map((read) => (read.isOk() ? (read.value?.patienceMs ?? RENAME_WAIT_MS) : 0)))
  }

  /** The other guests with the name, by VMID. */
  private others({name, vmid}: Pick<Guest, 'name' | 'vmid'>, conflicts: (other: Guest) => boolean) {
    return this.steps(async function* () {
      const {guests} = yield* this.cluster.current({})
      const listed = guests.filter((other) => other.name === name && other.vmid !== vmid && conflicts(other))

      const namesakes: Namesake[] = []
      for (const other of listed.sort(byVmid)) {
        const namesake = yield* await this.confirm(other, RENAME_WAIT_MS)
        if (namesake !== undefined) namesakes.push(namesake)
      }

      return ok(namesakes)
    })
  }

  /**
   * Reads the name again, because the list may have old names of a node that did not respond.
   * @param unmarkedMs the patience with a guest that homelab has not created
   */
  private async confirm(guest: Guest, unmarkedMs: number): Promise<Result<Namesake | undefined, Failure>> {
    const config = await this.guests.config(guest)
    if (config.isErr()) return isOutcomeUnknown(config.error) ? err(config.error) : ok(undefined)
    if (configuredName(config.value) !== guest.name) return ok(undefined)

    const origin = readOrigin(config.value['description'], guest.vmid)
    if (origin === undefined) return ok({guest, patienceMs: unmarkedMs})

    // A guest is started only after its client has checked the name.
    if (guest.status === 'running') return ok({guest, patienceMs: RENAME_WAIT_MS})

    const patienceMs = origin.unfinished === undefined ? RENAME_WAIT_MS : UNFINISHED_WAIT_MS
    return ok({guest, patienceMs, isNew: this.clock.now() - origin.createdMs < NEW_GUEST_MS})
  }
}

/** Returns a fallback name for a guest that lost a name conflict: `web.lab` becomes `web-105.lab`. */
export function fallbackName(name: string, vmid: number): string {
  return name.replace(/^[^.]*/, (host) => `${host}-${vmid}`)
}
