import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {guestNoun, type Guest, type GuestType} from '../guest.js'

/**
 * True if a guest's name is missing because its node is offline, as opposed to a VM that has no name. Proxmox VE lists
 * guests without their names once their node has been silent for five minutes.
 */
export function isNameUnknown({name, status}: Pick<Guest, 'name' | 'status'>): boolean {
  return name === undefined && status === 'unknown'
}

/** True if a guest, or its configuration, has the lock of the task that creates it. A killed task leaves it behind. */
export function isBeingCreated({lock}: {readonly lock?: unknown}): boolean {
  return lock === 'clone' || lock === 'create'
}

/** A hint for "not found" messages; undefined if the names of all guests of this type are known. */
export function namelessHint(guests: readonly Guest[], type: GuestType | undefined): string | undefined {
  const nameless = guests.filter((guest) => isNameUnknown(guest) && (type === undefined || guest.type === type))
  if (nameless.length === 0) return undefined

  const noun = guestNoun(type).replace(/^./, (letter) => letter.toUpperCase())
  return `${noun}s of nodes that are offline have no names now, but their VMIDs work: ${vmidsByNode(nameless)}`
}

/** Warns that a new name may already belong to a guest of an offline node. */
export function namelessWarnings(name: string, guests: readonly Guest[]): string[] {
  const nameless = guests.filter((guest) => isNameUnknown(guest))
  return nameless.length === 0 ? [] : [uncertainty(name, nameless)]
}

/**
 * For `--if-not-exists`, after no guest was found by name: fails with `node-offline` if a nameless guest may be the
 * wanted one. A requested VMID rules out all other guests.
 * @param override how to create the guest anyway, such as "add --vmid"
 */
export function checkNotNameless(
  {name, type, vmid}: {readonly name: string; readonly type: GuestType; readonly vmid?: number | undefined},
  guests: readonly Guest[],
  override: string,
): Result<void, Failure> {
  const nameless = guests
    .filter((guest) => isNameUnknown(guest) && guest.type === type)
    .filter((guest) => vmid === undefined || guest.vmid === vmid)
  if (nameless.length === 0) return ok()

  const retry = 'Try again when the node is back'
  return fail('node-offline', uncertainty(name, nameless), {
    hint: vmid === undefined ? `${retry}. To create it anyway, ${override}` : retry,
    details: {name, candidates: nameless.map((guest) => ({vmid: guest.vmid, node: guest.node}))},
  })
}

function uncertainty(name: string, nameless: readonly Guest[]): string {
  return `cannot tell whether "${name}" already exists: guests of offline nodes have no names now (${vmidsByNode(nameless)})`
}

/** For example "101 on pve2; 102, 103 on pve3". */
export function vmidsByNode(guests: readonly Guest[]): string {
  const nodes = [...new Set(guests.map(({node}) => node))].sort()
  const byNode = nodes.map((node) => {
    const vmids = guests.filter((guest) => guest.node === node).map(({vmid}) => vmid)
    return `${vmids.sort((a, b) => a - b).join(', ')} on ${node}`
  })
  return byNode.join('; ')
}
