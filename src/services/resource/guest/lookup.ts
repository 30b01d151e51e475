import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, failAsync, failure, type Failure} from '../../../domain/failure.js'
import {guestLabel, vmidIn, type Guest, type GuestType} from '../../../domain/guest.js'
import {ambiguousGuest} from '../../../domain/guest/ambiguous.js'
import {ClusterRepository} from '../../../repositories/cluster/cluster.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'

interface GuestIndex {
  /** All guests that the login may see. */
  readonly guests: readonly Guest[]
  /** Why a guest's node did not respond, by VMID. Its name and status in `guests` may be outdated or missing. */
  readonly unreachable: ReadonlyMap<number, Failure>
}

/**
 * Lists the guests with their current names, states and locks. Use it through `reader.once`.
 * Only the VMIDs, nodes and pools in `/cluster/resources` are up to date, so each node is queried too. Fails only if
 * the request for `/cluster/resources` fails.
 */
export function guestIndex(reader: ClusterReader): ResultAsync<GuestIndex, Failure> {
  return indexOf(reader, () => true)
}

const reportedResources = ({pve}: ClusterReader) => pve.repository(ClusterRepository).resources()

/** The lists of the nodes that a reader has requested, by node and type. */
const nodeLists = () => new Map<string, ResultAsync<readonly Guest[], Failure>>()

/** Asks only the nodes of the wanted guests. */
function indexOf(reader: ClusterReader, isWanted: (guest: Guest) => boolean): ResultAsync<GuestIndex, Failure> {
  return reader.once(reportedResources).map(async ({guests: reported, nodes}) => {
    const lists = reader.once(nodeLists)
    const listOf = ({node, type}: Guest) => {
      const isOffline = nodes.some((other) => other.node === node && other.status === 'offline')
      if (isOffline) return failAsync<readonly Guest[]>('node-offline', `node ${node} is offline`)

      const list = lists.get(`${node}/${type}`) ?? reader.pve.repository(GuestRepository).list(node, type)
      lists.set(`${node}/${type}`, list)
      return list
    }

    const unreachable = new Map<number, Failure>()
    const refresh = async (guest: Guest): Promise<Guest> => {
      const {haState, pool, vmid} = guest
      const listed = await listOf(guest)
      const now = listed.unwrapOr([]).find((other) => other.vmid === vmid)
      if (now === undefined) unreachable.set(vmid, listed.isErr() ? listed.error : justLeft(guest))
      return now === undefined ? guest : {...now, ...defined({haState, pool})}
    }

    const guests = await Promise.all(reported.filter(isWanted).map(refresh))
    return {guests: guests.sort((a, b) => a.vmid - b.vmid), unreachable}
  })
}

/**
 * Finds a guest with its node, type, status and lock.
 * @param id a VMID or a name
 * @param type restricts the search for a name. A VMID is found whatever its type
 * @returns undefined only if it is certain that there is no such guest; otherwise `ambiguous-name`, `permission`, or the failure
 * of its node
 */
export function findGuest(
  reader: ClusterReader,
  id: string,
  type?: GuestType,
): ResultAsync<Guest | undefined, Failure> {
  return safeTry(async function* () {
    const vmid = vmidIn(id)
    const index = vmid === undefined ? reader.once(guestIndex) : indexOf(reader, (guest) => guest.vmid === vmid)
    const {guests, unreachable} = yield* index
    const candidates = guests.filter((guest) => vmid !== undefined || (type ?? guest.type) === guest.type)
    const found = candidates.filter((guest) => vmid !== undefined || guest.name === id)
    const [guest] = found
    if (found.length > 1) return err(ambiguousGuest(id, found, type))
    if (guest !== undefined) {
      const cause = unreachable.get(guest.vmid)
      return cause === undefined ? ok(guest) : err(cause)
    }

    const [cause] = compact(candidates.map((other) => unreachable.get(other.vmid)))
    if (cause !== undefined) {
      const message = `cannot tell whether a guest is named ${id}: ${cause.message}`
      return err({...cause, message, hint: 'Try again when the node is back, or add a vmid to the file'})
    }

    yield* reader.requireAudit(vmid === undefined ? '/vms' : `/vms/${vmid}`, ['VM.Audit'], vmid === undefined)
    return ok(undefined)
  })
}

/** Like `findGuest`, but fails with `not-found` if the guest does not exist. */
export function requireGuest(reader: ClusterReader, id: string): ResultAsync<Guest, Failure> {
  return findGuest(reader, id).andThen((guest) =>
    guest === undefined ? fail('not-found', `there is no guest ${id}`) : ok(guest),
  )
}

function justLeft(guest: Guest): Failure {
  return failure('conflict', `${guestLabel(guest)} has just left node ${guest.node}`, {hint: 'Run the command again'})
}
