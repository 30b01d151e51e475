import type {ClusterFacts, GuestFacts} from '../../domain/audit/facts.js'
import type {Guest} from '../../domain/guest.js'
import {parseNics} from '../../domain/guest/address.js'
import {AddressRepository} from '../../repositories/guest/agent.js'
import type {Pve} from '../../repositories/pve.js'
import type {AuditRequests} from './requests.js'

/** A guest agent that is not running takes three seconds to fail, so only this many guests are asked. */
const MAX_ASKED = 12
const LIKELY_SERVER = /pbs|backup|nas|omv|vault|storage|file|samba/i

/** Finds the guests that run the servers of backup storages, by address or host name. Returns them by storage. */
export async function storageServers(
  pve: Pve,
  requests: AuditRequests,
  facts: ClusterFacts,
  audited: readonly GuestFacts[],
): Promise<Map<string, Guest>> {
  const servers = new Map<string, Guest>()
  const remote = facts.storages.filter(
    ({content, enabled, options}) => enabled && content.includes('backup') && 'server' in options,
  )
  const match = (guest: Guest, interfaces: readonly {readonly addresses: readonly string[]}[]): void => {
    const addresses = interfaces.flatMap((nic) => nic.addresses).map((address) => address.split('/')[0])
    for (const {options, storage} of remote) {
      const server = String(options['server']).toLowerCase()
      const hasName = guest.name !== undefined && `${server}.`.startsWith(`${guest.name.toLowerCase()}.`)
      if (hasName || (addresses.includes(server) && !/^(?:127\.|::1$)/.test(server))) servers.set(storage, guest)
    }
  }

  const unknown: Guest[] = []
  for (const {config, guest} of audited) {
    if (config === undefined || guest.status !== 'running') continue

    const nics = parseNics(guest.type, config)
    match(guest, nics)
    const canTell = guest.type === 'lxc' || config['agent'] !== undefined
    if (canTell && nics.some(({addresses}) => addresses.length === 0)) unknown.push(guest)
  }

  if (!facts.backups.some(({storage}) => !servers.has(storage) && remote.some((other) => other.storage === storage))) {
    return servers
  }

  const repository = pve.repository(AddressRepository)
  const likelihood = ({name = ''}: Guest) => Number(LIKELY_SERVER.test(name))
  const asked = unknown.sort((a, b) => likelihood(b) - likelihood(a)).slice(0, MAX_ASKED)
  await Promise.all(
    asked.map(async (guest) => {
      const interfaces = await requests.send(guest.node, () =>
        guest.type === 'qemu' ? repository.ofVm(guest) : repository.ofContainer(guest),
      )
      match(guest, interfaces.unwrapOr([]))
    }),
  )
  return servers
}
