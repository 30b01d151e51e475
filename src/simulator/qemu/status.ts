import {normalBoolean} from '../../domain/text/property-string.js'
import {MIB} from '../../domain/units.js'
import {isAtLeast} from '../../schema/release.js'
import {haStatus} from '../guest/ha-request.js'
import {identityIn} from '../guest/identity.js'
import type {Json} from '../kernel/pve-error.js'
import type {GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {guestLimits, guestUsage} from '../views/guest-figures.js'
import {PRESSURES, qmpStatus} from '../views/guest-status.js'
import {qemuVersion} from './config/identity.js'
import {parseProperties} from './config/property-string.js'
import {drivesOf, isPlainCdrom} from './disk/drives.js'

type Entry = {[key: string]: Json}

const SUPPORT = {
  'backup-fleecing': true,
  'backup-max-workers': true,
  'pbs-dirty-bitmap': true,
  'pbs-dirty-bitmap-migration': true,
  'pbs-dirty-bitmap-savevm': true,
  'pbs-library-version': '1.5.1',
  'pbs-masterkey': true,
  'query-bitmap-info': true,
}
/** Statistics for zoned disks, which QEMU has since version 8.1. */
const ZONE_COUNTERS = [
  'failed_zone_append_operations',
  'invalid_zone_append_operations',
  'zone_append_bytes',
  'zone_append_merged',
  'zone_append_operations',
  'zone_append_total_time_ns',
]
const BLOCK_COUNTERS = [
  'failed_flush_operations',
  'failed_rd_operations',
  'failed_unmap_operations',
  'failed_wr_operations',
  'flush_operations',
  'flush_total_time_ns',
  'invalid_flush_operations',
  'invalid_rd_operations',
  'invalid_unmap_operations',
  'invalid_wr_operations',
  'rd_bytes',
  'rd_merged',
  'rd_operations',
  'rd_total_time_ns',
  'unmap_bytes',
  'unmap_merged',
  'unmap_operations',
  'unmap_total_time_ns',
  'wr_bytes',
  'wr_highest_offset',
  'wr_merged',
  'wr_operations',
  'wr_total_time_ns',
]

/** A VM in the list of its node; with `full` including values that only QEMU knows. */
export function listEntry(world: World, guest: GuestRecord, full: boolean): Entry {
  const {config, run} = guest
  const {name, maxcpu, maxmem, maxdisk, template} = guestLimits(guest)
  const usage = guestUsage(guest, world.clock.nowMs())
  const entry: Entry = {
    vmid: guest.vmid,
    name,
    status: run ? 'running' : 'stopped',
    cpus: maxcpu,
    maxmem,
    maxdisk,
    cpu: usage.cpu,
    mem: usage.mem,
    disk: 0,
    uptime: usage.uptime,
    netin: usage.netin,
    netout: usage.netout,
  }
  // since 9.0 these values come from QEMU only
  if (!isAtLeast(world.release, '9.2') || (full && run)) {
    Object.assign(entry, {diskread: usage.diskread, diskwrite: usage.diskwrite})
  }

  if (run) entry['pid'] = run.pid
  if (isAtLeast(world.release, '9.2')) {
    entry['memhost'] = run ? Math.floor(usage.mem * 1.1) : 0
    if (run) for (const name of PRESSURES) entry[name] = 0
  }

  if (template) entry['template'] = 1

  for (const key of ['lock', 'tags']) {
    const value = config[key]
    if (value !== undefined && value !== '') entry[key] = value
  }

  if (Object.keys(config).some((key) => /^serial\d+$/.test(key))) entry['serial'] = 1
  if (run && config['balloon'] !== undefined && Number(config['balloon']) > 0) {
    entry['balloon_min'] = Number(config['balloon']) * MIB
    entry['shares'] = Number(config['shares'] ?? 1000)
  }

  if (full) Object.assign(entry, fullEntry(world, guest))
  return entry
}

function fullEntry(world: World, guest: GuestRecord): Entry {
  const {config, run} = guest
  if (!run) return {qmpstatus: 'stopped'}

  const version = qemuVersion(world)
  const machine = parseProperties(String(run.config['machine'] ?? 'pc'), ['type']).head ?? 'pc'
  const chipset = machine.includes('q35') ? 'pc-q35' : 'pc-i440fx'
  const versioned = /\d/.test(machine.replace('q35', '').replace('i440fx', ''))
  const usage = guestUsage(guest, world.clock.nowMs())
  const isNine = isAtLeast(world.release, '9.2')
  const {maxmem} = guestLimits(guest)
  const nets = Object.keys(config).filter((key) => /^net\d+$/.test(key))
  const blocks = drivesOf(config)
    .filter(([key, drive]) => key !== 'tpmstate0' && !(isPlainCdrom(drive) && drive.file === 'cdrom'))
    .map(([key]) => key)
  return {
    qmpstatus: qmpStatus(run),
    'running-machine': versioned ? machine : `${chipset}-${version.split('.').slice(0, 2).join('.')}+pve0`,
    'running-qemu': version,
    'proxmox-support': isNine ? {...SUPPORT, 'backup-access-api': true} : SUPPORT,
    ...(isNine && run.config['balloon'] !== 0 && {balloon: maxmem, ballooninfo: {actual: maxmem, max_mem: maxmem}}),
    ...(nets.length > 0 && {
      nics: Object.fromEntries(
        nets.map((key, index) => [
          `tap${guest.vmid}i${key.slice(3)}`,
          index === 0 ? {netin: usage.netin, netout: usage.netout} : {netin: 0, netout: 0},
        ]),
      ),
    }),
    ...(blocks.length > 0 && {
      blockstat: Object.fromEntries(blocks.map((key) => [key, blockStatistics(usage, isNine)])),
    }),
  }
}

function blockStatistics(usage: {diskread: number; diskwrite: number}, hasZones: boolean): Entry {
  return {
    ...Object.fromEntries([...BLOCK_COUNTERS, ...(hasZones ? ZONE_COUNTERS : [])].map((name) => [name, 0])),
    rd_bytes: usage.diskread,
    wr_bytes: usage.diskwrite,
    account_failed: true,
    account_invalid: true,
    timed_stats: [],
  }
}

/** The reply to `status/current`: all values of the list, and those of HA and the guest agent. */
export function currentStatus(world: World, guest: GuestRecord): Entry {
  const entry = listEntry(world, guest, true)
  const uid = identityIn(guest.config)?.uid
  if (uid !== undefined) entry['uid'] = uid

  entry['ha'] = haStatus(world, 'qemu', guest.vmid)
  if (isAgentEnabled(guest)) entry['agent'] = 1
  if (/^qxl/.test(parseProperties(String(guest.config['vga'] ?? ''), ['type']).head ?? '')) entry['spice'] = 1

  const clipboard = parseProperties(String(guest.config['vga'] ?? ''), ['type']).properties.get('clipboard')
  if (clipboard !== undefined) entry['clipboard'] = clipboard
  return entry
}

/** True if the guest agent is enabled in the configuration. */
export function isAgentEnabled({config}: Pick<GuestRecord, 'config'>): boolean {
  return normalBoolean(parseProperties(String(config['agent'] ?? '0'), ['enabled']).head ?? '0') === '1'
}
