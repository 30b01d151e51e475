import {parsePropertyString} from '../../domain/text/property-string.js'
import {MIB} from '../../domain/units.js'
import {isAtLeast} from '../../schema/release.js'
import {isTemplate} from '../guest/guests.js'
import {haStatus} from '../guest/ha-request.js'
import {identityIn} from '../guest/identity.js'
import type {Json} from '../kernel/pve-error.js'
import type {GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {guestLimits, guestUsage} from '../views/guest-figures.js'
import {PRESSURES} from '../views/guest-status.js'

type Entry = {[key: string]: Json}

/** A container in the list of its node. */
export function listEntry(world: World, guest: GuestRecord): Entry {
  const {config, run, vmid} = guest
  const {name, maxcpu, maxmem, maxdisk} = guestLimits(guest)
  const node = world.store.of('nodes').get(guest.node)
  const {cpu, mem, disk, uptime, netin, netout, diskread, diskwrite} = guestUsage(guest, world.clock.nowMs())
  return {
    vmid,
    type: 'lxc',
    status: run ? 'running' : 'stopped',
    name,
    cpus: maxcpu || (node?.sockets ?? 1) * (node?.cores ?? 1),
    cpu,
    maxmem,
    mem,
    maxswap: Number(config['swap'] ?? 0) * MIB,
    swap: 0,
    maxdisk,
    disk,
    uptime,
    netin,
    netout,
    diskread,
    diskwrite,
    ...(run && {pid: run.pid}),
    ...(config['tags'] !== undefined && config['tags'] !== '' && {tags: config['tags']}),
    ...(config['lock'] !== undefined && {lock: config['lock']}),
    ...(isTemplate(guest) && {template: 1}),
    ...(run && isAtLeast(world.release, '9.2') && Object.fromEntries(PRESSURES.map((name) => [name, '0.00']))),
  }
}

/** The reply to `…/status/current`. */
export function currentStatus(world: World, guest: GuestRecord): Entry {
  const uid = identityIn(guest.config)?.uid
  return {...listEntry(world, guest), ...(uid !== undefined && {uid}), ha: haStatus(world, 'lxc', guest.vmid)}
}

/** Network interfaces of a running container; null if it is not running on this node. */
export function interfaces(world: World, guest: GuestRecord | undefined): Json {
  if (!guest?.run) return null

  // It is the container's init that sets the addresses, even those of `lo`.
  const {isBootStuck} = guest.run
  const loopback = isBootStuck ? [] : ['127.0.0.1/8', '::1/128']
  const found = [interfaceEntry(world, 'lo', '00:00:00:00:00:00', ...loopback)]
  for (const [key, value] of Object.entries(guest.config)) {
    if (!/^net\d+$/.test(key)) continue

    const net = parsePropertyString(String(value))
    const hwaddr = (net.get('hwaddr') ?? '').toLowerCase()
    const ip = net.get('ip')
    const hasLink = net.get('link_down') !== '1'
    const lease = hasLink ? leasedAddress(hwaddr) : undefined
    const staticAddress = ip === 'manual' ? undefined : ip
    const address = ip === 'dhcp' ? lease : staticAddress
    // The node sets the address of an interface that it manages only at the start.
    const atStart = parsePropertyString(String(guest.run.config[key] ?? ''))
    const missedSetup = atStart.get('host-managed') === '1' && atStart.get('link_down') === '1'
    const addresses = isBootStuck || missedSetup ? [] : [address, hasLink ? linkLocal(hwaddr) : undefined]
    found.push(interfaceEntry(world, net.get('name') ?? key, hwaddr, ...addresses))
  }

  return found
}

function interfaceEntry(world: World, name: string, hwaddr: string, inet?: string, inet6?: string): Entry {
  const addresses = [inet, inet6].filter((address) => address !== undefined)
  return {
    name,
    hwaddr,
    ...(inet !== undefined && {inet}),
    ...(inet6 !== undefined && {inet6}),
    ...(isAtLeast(world.release, '9.2') && {
      'hardware-address': hwaddr,
      'ip-addresses': addresses.map((address) => {
        const [ip = '', prefix = ''] = address.split('/')
        return {'ip-address': ip, 'ip-address-type': ip.includes(':') ? 'inet6' : 'inet', prefix}
      }),
    }),
  }
}

/** The address that a DHCP server would assign to a MAC address: always the same, from a range for documentation. */
function leasedAddress(hwaddr: string): string {
  const last = Number.parseInt(hwaddr.slice(-2), 16) || 0
  return `192.0.2.${(last % 253) + 2}/24`
}

function linkLocal(hwaddr: string): string {
  const bytes = hwaddr.split(':').map((byte) => Number.parseInt(byte, 16) || 0)
  while (bytes.length < 6) bytes.push(0)
  const eui = [bytes[0]! ^ 2, bytes[1]!, bytes[2]!, 0xff, 0xfe, bytes[3]!, bytes[4]!, bytes[5]!]
  const groups = [0, 2, 4, 6].map((at) => ((eui[at]! << 8) | eui[at + 1]!).toString(16))
  return `fe80::${groups.join(':')}/64`
}
