import type {Json} from '../../kernel/pve-error.js'
import type {GuestRecord} from '../../kernel/state.js'
import type {World} from '../../kernel/world.js'
import {diskSizes} from '../../views/disks.js'
import {guestLimits} from '../../views/guest-figures.js'
import {nicsWithoutSettings} from '../cloudinit.js'
import {parseNet} from '../config/network.js'
import {parseProperties} from '../config/property-string.js'
import {drivesOf, isCdrom} from '../disk/drives.js'
import {AGENT_COMMANDS, refusalOf} from './commands.js'

const AGENT_VERSION = '9.2.0'

/** Replies of the agent in an idle Debian system to commands without parameters. */
export function defaultAnswer(world: World, guest: GuestRecord, command: string): Json {
  const {run} = guest
  switch (command) {
    case 'fsfreeze-status':
      return run?.agent?.frozen ? 'frozen' : 'thawed'

    case 'fsfreeze-freeze':
    case 'fsfreeze-thaw':
      return disksOf(guest).length

    case 'fstrim':
      return {paths: [{path: '/', trimmed: 0, minimum: 0}]}

    case 'get-fsinfo':
      return fileSystems(guest)

    case 'get-host-name':
      return {'host-name': hostName(guest)}

    case 'get-memory-block-info':
      return {size: 134_217_728}

    case 'get-memory-blocks':
      return Array.from({length: Math.max(1, Math.ceil(guestLimits(guest).maxmem / 134_217_728))}, (_, index) => ({
        'phys-index': index,
        online: true,
        'can-offline': index > 0,
      }))

    case 'get-osinfo':
      return {
        id: 'debian',
        name: 'Debian GNU/Linux',
        'pretty-name': 'Debian GNU/Linux 12 (bookworm)',
        version: '12 (bookworm)',
        'version-id': '12',
        machine: 'x86_64',
        'kernel-release': '6.1.0-28-amd64',
        'kernel-version': '#1 SMP PREEMPT_DYNAMIC Debian 6.1.119-1 (2024-11-22)',
      }

    case 'get-time':
      return world.clock.nowMs() * 1_000_000

    case 'get-timezone':
      return {offset: 0, zone: 'UTC'}

    case 'get-users':
      return []

    case 'get-vcpus':
      return Array.from({length: guestLimits(guest).maxcpu}, (_, index) => ({
        'logical-id': index,
        online: true,
        'can-offline': index > 0,
      }))

    case 'info':
      return {
        version: AGENT_VERSION,
        supported_commands: AGENT_COMMANDS.map((command) => ({
          name: `guest-${command}`,
          enabled: refusalOf(world, guest, command) === undefined,
          'success-response': true,
        })),
      }

    case 'network-get-interfaces':
      return interfaces(guest)

    default:
      return {}
  }
}

const hostName = ({config, vmid}: GuestRecord): string => String(config['name'] ?? `vm-${vmid}`)

function disksOf({config}: GuestRecord): readonly string[] {
  return drivesOf(config)
    .filter(([key, drive]) => !isCdrom(drive) && key !== 'efidisk0' && key !== 'tpmstate0')
    .map(([key]) => key)
}

function fileSystems(guest: GuestRecord): Json {
  const all = disksOf(guest).map((name, index) => fileSystem(guest, name, index))
  if (!guest.behaviour?.readOnlyRoot) return all

  const [first, ...others] = all
  const full = {'total-bytes': 2 ** 28, 'used-bytes': 2 ** 28}
  return [
    {...first, ...full, name: 'sda3', type: 'erofs'},
    {...first, ...full, name: 'zram2', mountpoint: '/tmp', disk: []},
    {...first, name: 'sda8', mountpoint: '/var/lib/docker'},
    {...first, name: 'sda8', mountpoint: '/mnt/data'},
    ...others,
  ]
}

function fileSystem(guest: GuestRecord, key: string, index: number): Record<string, Json> {
  const bytes = diskSizes(guest).get(key) ?? 0
  return {
    name: `sd${String.fromCodePoint(97 + index)}1`,
    mountpoint: index === 0 ? '/' : `/mnt/${key}`,
    type: 'ext4',
    'total-bytes': bytes,
    'used-bytes': index === 0 && guest.behaviour?.isDiskFull ? bytes : Math.floor(bytes * 0.1),
    disk: [
      {
        'bus-type': key.replace(/\d+$/, ''),
        bus: 0,
        target: 0,
        unit: index,
        dev: `/dev/sd${String.fromCodePoint(97 + index)}1`,
      },
    ],
  }
}

function interfaces({config, run, vmid}: GuestRecord): Json {
  const downNics = run?.cloudInit?.downNics ?? nicsWithoutSettings(run?.config ?? config)
  const loopback = {
    name: 'lo',
    'hardware-address': '00:00:00:00:00:00',
    'ip-addresses': [
      {'ip-address': '127.0.0.1', 'ip-address-type': 'ipv4', prefix: 8},
      {'ip-address': '::1', 'ip-address-type': 'ipv6', prefix: 128},
    ],
    statistics: noTraffic(),
  }
  const cards = Object.keys(config)
    .filter((key) => /^net\d+$/.test(key))
    .sort((a, b) => Number(a.slice(3)) - Number(b.slice(3)))
    .map((key, index) => {
      const mac = (parseNet(String(config[key])).mac ?? '').toLowerCase()
      return {
        name: `eth${index}`,
        'hardware-address': mac,
        ...(!downNics.includes(key) && {
          'ip-addresses': addresses(vmid, index, mac, String(config[`ipconfig${key.slice(3)}`] ?? '')),
        }),
        statistics: noTraffic(),
      }
    })
  return [loopback, ...cards]
}

/** Configured addresses, or those that a DHCP server would assign to the VM and NIC. */
function addresses(vmid: number, index: number, mac: string, ipconfig: string): readonly Json[] {
  const {properties} = parseProperties(ipconfig, [])
  const [ip, prefix] = (properties.get('ip') ?? 'dhcp').split('/')
  const v4 = ip === 'dhcp' ? `10.${index}.${Math.floor(vmid / 254) % 254}.${(vmid % 254) + 1}` : ip!
  const bytes = mac.split(':').map((byte) => Number.parseInt(byte, 16))
  const groups = [bytes[0]! ^ 2, bytes[1], bytes[2], 0xff, 0xfe, bytes[3], bytes[4], bytes[5]].map((byte) =>
    (byte ?? 0).toString(16).padStart(2, '0'),
  )
  const linkLocal = `fe80::${groups
    .join('')
    .match(/.{4}/g)!
    .map((group) => group.replace(/^0+(?=.)/, ''))
    .join(':')}`
  const [ip6, prefix6] = (properties.get('ip6') ?? '').split('/')
  return [
    {'ip-address': v4, 'ip-address-type': 'ipv4', prefix: Number(prefix ?? 16)},
    ...(ip6 !== undefined && prefix6 !== undefined
      ? [{'ip-address': ip6, 'ip-address-type': 'ipv6', prefix: Number(prefix6)}]
      : []),
    {'ip-address': linkLocal, 'ip-address-type': 'ipv6', prefix: 64},
  ]
}

function noTraffic(): Json {
  return Object.fromEntries(
    ['rx', 'tx'].flatMap((way) => ['bytes', 'dropped', 'errs', 'packets'].map((name) => [`${way}-${name}`, 0])),
  )
}
