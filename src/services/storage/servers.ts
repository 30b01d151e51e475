import {ok, type Result} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {parseNics} from '../../domain/guest/address.js'
import {configuredName} from '../../domain/guest/identity.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import {isMachine, serverOfStorage, type Lookup} from '../../domain/storage/server.js'
import {parseIp} from '../../domain/text/ip-address.js'
import {parsePropertyString} from '../../domain/text/property-string.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {AddressService} from '../guest/addresses.js'
import {within} from '../operation/within.js'
import {Service} from '../service.js'

type Config = Readonly<Record<string, unknown>>

interface Configured {
  readonly guest: Guest
  readonly config: Config
}

/** A guest that takes longer to report its addresses counts as no server. */
const ANSWER_MS = 10_000

/** Finds the guests that serve storages, such as a NAS in a VM, and keeps their disks off those storages. */
export class StorageServers extends Service {
  /**
   * Returns the storages that guests serve, by VMID. A guest serves a storage if it has the name or address of its
   * server. Never fails: a server that cannot be told is left out.
   * @param names the storages to ask about; by default, all that are enabled
   */
  async servedBy(
    guests: readonly Configured[],
    storages: readonly StorageDefinition[],
    names = storages.filter(({enabled}) => enabled).map(({storage}) => storage),
  ): Promise<Map<number, string[]>> {
    const serverOf = (name: string) => serverOfStorage(name, {storages})
    const candidates = guests.filter(({guest}) => !guest.template)
    const servers = await this.findServers([...new Set(compact(names.map(serverOf)))], candidates)
    const served = ({guest}: Configured) => names.filter((name) => servers.get(serverOf(name) ?? '')?.has(guest.vmid))
    return new Map(candidates.map((candidate) => [candidate.guest.vmid, served(candidate)]))
  }

  /**
   * Fails with `refused` if a guest serves a storage that is about to get one of its disks. It could not start again,
   * because the storage is offline until it runs. Every change that puts a disk of a guest on a storage calls this.
   * @param configs the guest's configuration, and the one after the change if that can differ
   */
  async requireNotServed(
    guest: Guest,
    configs: readonly Config[],
    targets: readonly string[],
  ): Promise<Result<void, Failure>> {
    const served = await this.firstServed(guest, configs, targets)
    if (served === undefined) return ok()

    const {server, storage} = served
    const reason = `it is the server of that storage (${server}), and could not start again`
    return fail('refused', `cannot put a disk of ${guestLabel(guest)} on storage "${storage}": ${reason}`, {
      hint: 'Choose another storage. If another machine is the server, change the name or address of this guest',
      details: {reason: 'serves-storage', vmid: guest.vmid, storage, server},
    })
  }

  /** The first of these storages that a guest serves, and that is therefore gone with it. */
  async firstServed(guest: Guest, configs: readonly Config[], names: readonly string[]) {
    if (names.length === 0) return undefined

    const storages = await this.pve.repository(StorageRepository).list().unwrapOr([])
    const states = configs.map((config) => ({guest, config}))
    const [storage] = (await this.servedBy(states, storages, [...names])).get(guest.vmid) ?? []
    return storage === undefined ? undefined : {storage, server: serverOfStorage(storage, {storages})}
  }

  /** Returns the VMIDs of the guests at each server. Guests are asked only if their settings do not tell. */
  private async findServers(servers: readonly string[], guests: readonly Configured[]) {
    const lookups = new Map<string, Lookup>()
    const reported = new Map<number, string[]>()
    const vmidsAt = (server: string): Set<number> => {
      const found = guests.filter(({config, guest}) => {
        const addresses = [...staticAddresses(guest, config), ...(reported.get(guest.vmid) ?? [])]
        return isMachine(server, configuredName(config) ?? guest.name, addresses, {lookups})
      })
      return new Set(found.map(({guest}) => guest.vmid))
    }

    const unknown = servers.filter((server) => vmidsAt(server).size === 0)
    const asked = new Set(guests.filter((configured) => canReport(configured)).map(({guest}) => guest))
    const lookUp = async (server: string) =>
      lookups.set(server, {privateAddresses: await this.pve.externalNetwork.resolve(server), isPublic: false})
    const ask = async (guest: Guest) => {
      const interfaces = await within(this.pve.service(AddressService).ask(guest), ANSWER_MS).unwrapOr([])
      const addresses = interfaces.flatMap((card) => card.addresses)
      reported.set(guest.vmid, addresses)
    }

    const toLookUp = this.pve.simulatesHosts ? [] : unknown.filter((server) => parseIp(server) === undefined)
    if (unknown.length > 0) await Promise.all([...toLookUp.map(lookUp), ...[...asked].map(ask)])
    return new Map(servers.map((server) => [server, vmidsAt(server)]))
  }
}

/** A disconnected NIC does not count. A restored copy of a server has its address on one. */
function staticAddresses({type}: Guest, config: Config): string[] {
  return parseNics(type, config)
    .filter(({net}) => parsePropertyString(String(config[net])).get('link_down') !== '1')
    .flatMap(({addresses}) => addresses)
}

function canReport({config, guest}: Configured): boolean {
  return guest.status !== 'stopped' && (guest.type === 'lxc' || config['agent'] !== undefined)
}
