import type {GuestDisk} from '../../domain/device/disks.js'
import type {GuestNic} from '../../domain/device/nics.js'
import {guestLabel, topicOf} from '../../domain/guest.js'
import {homelab} from '../../domain/text/advice.js'
import type {ShownGuest} from '../../services/overview/show.js'
import {asBytes, asPercent, asShareOf, asTime, asUptime} from '../output/human.js'
import {printable} from '../output/text-width.js'
import type {Hints} from '../output/hints.js'

/** Falsy values are not printed. */
type Fact = 0 | false | string | undefined

const LABEL_WIDTH = 15
const MAX_LISTED = 5

/** Describes a guest: state, addresses and login, resources, disks, networks, snapshots and the last backup. */
export function guestText(guest: ShownGuest, hints: Hints): string {
  const {address, config, cpus, cpuUsage, lastBackup, memoryBytes, uptimeSeconds, user} = guest
  const isRunning = guest.status === 'running'
  const login = String(hints.adapt(homelab`proxmox ${topicOf(guest.type)} ssh ${guest.vmid}`))
  const devices = Object.entries(config).filter(([key]) => /^(?:usb|hostpci|dev)\d+$/.test(key))
  const blocks = [
    [`${guestLabel(guest)} on ${guest.node}`],
    [
      ...field(
        'Status',
        guest.template
          ? 'template'
          : joined(guest.status, isRunning && uptimeSeconds && `up ${asUptime(uptimeSeconds)}`),
      ),
      ...field('Lock', guest.lock),
      ...field('HA state', guest.haState),
      ...field('Start at boot', config['onboot'] === true ? 'yes' : 'no'),
      ...field('Protected', config['protection'] === true && 'yes'),
      ...field('Pool', guest.pool),
      ...field('Tags', guest.tags.join(', ')),
    ],
    [
      ...field('Addresses', ...limited(guest.ipAddresses ?? [])),
      ...field('User', user),
      ...field('Login', isRunning && address && login),
    ],
    [
      ...field('CPUs', joined(cpus?.toString(), isRunning && cpuUsage && `${asPercent(cpuUsage)} busy`)),
      ...field(
        'Memory',
        isRunning ? asShareOf(guest.memoryUsedBytes, memoryBytes) : memoryBytes && asBytes(memoryBytes),
      ),
      ...field('Disks', ...(guest.disks ?? []).map((disk) => diskText(disk, guest))),
      ...field('Networks', ...(guest.nics ?? []).map(nicText)),
      ...field('Devices', ...devices.map(([key, value]) => `${key}: ${value}`)),
      ...field('Features', config['features']?.toString()),
    ],
    [
      ...field('Snapshots', ...snapshotLines(guest)),
      ...field(
        'Last backup',
        lastBackup && `${asTime(lastBackup.createdAt)} on ${lastBackup.storage}`,
        guest.hasBackups === false && 'none',
        guest.backupsSkipped !== undefined && `unknown: ${String(hints.adapt(guest.backupsSkipped))}`,
      ),
    ],
  ]
  // Each line is cleaned separately, so that a line break from the server cannot start a fake field.
  return blocks
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.map((line) => printable(line)).join('\n'))
    .join('\n\n')
}

/** One line for each value, with the label on the first. */
function field(label: string, ...values: Fact[]): string[] {
  return values.filter(Boolean).map((value, index) => `${(index === 0 ? label : '').padEnd(LABEL_WIDTH)}${value}`)
}

function joined(...facts: Fact[]): string {
  return facts.filter(Boolean).join(', ')
}

function limited(lines: readonly string[]): readonly string[] {
  return lines.length <= MAX_LISTED ? lines : [...lines.slice(0, MAX_LISTED), `and ${lines.length - MAX_LISTED} more`]
}

function diskText(disk: GuestDisk, {diskUsedBytes}: ShownGuest): string {
  const {key, kind, mountPath, pending, sizeBytes, storage, volume} = disk
  if (kind === 'cdrom') return `${key}: CD-ROM, ${volume === 'none' ? 'empty' : volume}`
  if (kind === 'cloudinit') return `${key}: cloud-init drive`
  const facts = joined(
    sizeBytes && storage ? `${asBytes(sizeBytes)} on ${storage}` : volume,
    kind === 'rootfs' && diskUsedBytes && `${asBytes(diskUsedBytes)} used`,
    kind !== 'rootfs' && mountPath && `mounted at ${mountPath}`,
    pending && 'change pending',
  )
  return `${key}: ${facts}`
}

function nicText({bridge, firewall, ip, key, linkDown, mac, model, pending, vlan}: GuestNic): string {
  const facts = joined(
    bridge,
    vlan && `VLAN ${vlan}`,
    model,
    ip,
    mac,
    firewall && 'firewall',
    linkDown && 'disconnected',
    pending && 'change pending',
  )
  return `${key}: ${facts}`
}

/** Newest first. */
function snapshotLines({snapshots}: ShownGuest): readonly string[] {
  if (snapshots === undefined) return []
  if (snapshots.length === 0) return ['none']
  const lines = snapshots.map(({createdAt, name, snapState}) =>
    joined(name, createdAt && asTime(createdAt), snapState && 'incomplete'),
  )
  return limited(lines.reverse())
}
