import {err, ok, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {findGuestsByName, guestLabel, vmidIn, type Guest, type GuestType} from '../../domain/guest.js'
import {combineSelectors, mayMatchByName} from '../../domain/guest/choose.js'
import {isBeingCreated, isNameUnknown, vmidsByNode} from '../../domain/guest/nameless.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {RunningCreations} from './creations.js'
import {resolveGuest} from './guests.js'

/**
 * A VMID that is reused within five minutes is listed under its former name, until its node reports again or has been
 * silent for five minutes (docs/proxmox/stale-views.md).
 */
const STALE_NAME_MS = 10 * 60_000

/** Finds guests for `--if-exists`, which may only say "nothing to do" if the guest is known to be absent. */
export class AbsenceCheck extends Service {
  /**
   * Finds one guest by name or VMID, after the running creations that may be making it. `not-found` is definite unless
   * the name may belong to a guest of a node that does not answer, or of the other type. Fails with `node-offline` if it
   * is known to be on such a node.
   */
  find(type: GuestType | undefined, nameOrId: string, options: WaitOptions): ResultAsync<Guest, Failure> {
    return this.steps(async function* () {
      const listed = resolveGuest((yield* this.cluster.current({type, names: [nameOrId]})).guests, type, nameOrId)
      if (listed.isOk() ? !isBeingCreated(listed.value) : listed.error.kind !== 'not-found') return listed

      const isWanted = (guest: Guest) => findGuestsByName([guest], nameOrId).length > 0
      const resources = yield* await this.pve.service(RunningCreations).guestsAfter(type, isWanted, options)
      const isCertain = vmidIn(nameOrId) !== undefined || resources.guests.some(isWanted)
      const guests = isCertain ? resources.guests : yield* this.#withTrueNames(resources, type)

      const found = resolveGuest(guests, type, nameOrId)
      if (found.isOk()) return isCertain ? found : err(onSilentNode(found.value))
      return err({...found.error, isDefinite: found.error.isDefinite ?? !guests.some(isWanted)})
    })
  }

  /**
   * Waits for the running creations, because their guests may match when they are complete. Fails with `node-offline`
   * if selectors ask for a name that a guest of a silent node has, or may have.
   */
  checkSelection(
    type: GuestType | undefined,
    selectors: readonly string[],
    options: WaitOptions,
  ): ResultAsync<void, Failure> {
    return this.steps(async function* () {
      const [matches, mayMatch] = [yield* combineSelectors(selectors), yield* mayMatchByName(selectors)]
      const resources = yield* await this.pve.service(RunningCreations).guestsAfter(type, () => false, options)
      const missed = resources.guests.filter(
        (guest) => (type ?? guest.type) === guest.type && mayMatch(guest) && !matches(guest),
      )

      const guests = yield* this.#withTrueNames({...resources, guests: missed}, type)
      const found = guests.find(matches)
      if (found !== undefined) return err(onSilentNode(found))

      const nameless = guests.filter(isNameUnknown)
      if (nameless.length === 0) return ok()
      return fail('node-offline', `cannot tell whether guests of offline nodes match: ${vmidsByNode(nameless)}`, {
        hint: 'Try again when the node is back',
      })
    })
  }

  #withTrueNames(
    {guests, nodes, unanswered = []}: ClusterResources,
    type: GuestType | undefined,
  ): ResultAsync<readonly Guest[], Failure> {
    const offline = nodes.filter(({status}) => status === 'offline').map(({node}) => node)
    const silent = new Set([...offline, ...unanswered])
    const isUnconfirmed = (guest: Guest) => silent.has(guest.node) && (type ?? guest.type) === guest.type

    const confirmed = guests.filter((guest) => !isUnconfirmed(guest))
    return this.trueNames(guests.filter(isUnconfirmed)).map((checked) => [...confirmed, ...checked])
  }

  /**
   * Corrects the names of guests whose nodes do not answer. Those that stay in doubt lose their names, and those that
   * are known to have none are left out.
   */
  trueNames(guests: readonly Guest[]): ResultAsync<readonly Guest[], Failure> {
    return this.steps<readonly Guest[]>(async function* () {
      if (guests.length === 0) return ok(guests)

      const stored = await this.pve.repository(JobRepository).guestNames().unwrapOr(undefined)
      const isUnread = (guest: Guest) => stored?.has(guest.vmid) !== true
      const reused = guests.some(isUnread) ? yield* this.#recentlyDeleted() : new Set<number | undefined>()

      const checked = guests.map((guest): Guest | undefined => {
        if (isUnread(guest)) {
          return defined({...guest, name: reused.has(guest.vmid) ? undefined : guest.name, status: 'unknown' as const})
        }

        // A guest whose configuration has no name is not the wanted one.
        const name = stored?.get(guest.vmid)
        return name === undefined ? undefined : {...guest, name}
      })
      return ok(compact(checked))
    })
  }

  #recentlyDeleted(): ResultAsync<ReadonlySet<number | undefined>, Failure> {
    const sinceMs = this.pve.serverClock.now() - STALE_NAME_MS
    return this.taskList.recent().map((tasks) => {
      const deletions = tasks.filter(({type}) => type === 'qmdestroy' || type === 'vzdestroy')
      const recent = deletions.filter(({endedAt}) => endedAt === undefined || Date.parse(endedAt) >= sinceMs)
      return new Set(recent.map(({vmid}) => vmid))
    })
  }
}

function onSilentNode(guest: Guest): Failure {
  return failure(
    'node-offline',
    `${guestLabel(guest)} exists, but its node ${guest.node} is offline or does not answer`,
    {
      hint: 'Try again when the node is back',
      details: {vmid: guest.vmid, node: guest.node},
    },
  )
}
