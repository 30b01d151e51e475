import {hasStalePendingSize, type DiskLine} from '../../domain/device/disks.js'
import type {NicLine} from '../../domain/device/nics.js'
import {commandTopic, guestLabel} from '../../domain/guest.js'
import {homelab, joinProse, prose, type Prose} from '../../domain/text/advice.js'
import {formatSize} from '../../domain/text/size.js'
import type {DeviceAction, DeviceChange, DeviceFacts, DevicePreview} from '../../services/device/change.js'

const PAST: Readonly<Record<DeviceAction, (key: string, guest: string) => string>> = {
  add: (key, guest) => `${key} added to ${guest}`,
  attach: (key, guest) => `${key} attached to ${guest}`,
  detach: (key, guest) => `${key} detached from ${guest}`,
  import: (key, guest) => `${key} imported into ${guest}`,
  move: (key, guest) => `${key} of ${guest} moved`,
  reassign: (key, guest) => `${key} of ${guest} reassigned`,
  remove: (key, guest) => `${key} removed from ${guest}`,
  resize: (key, guest) => `${key} of ${guest} resized`,
  set: (key, guest) => `${key} of ${guest} set`,
}

/** Describes the change of a disk or NIC. */
export function changedText(change: DeviceChange): Prose {
  const {action, key} = change
  const label = guestLabel(change)
  if (change.upid !== undefined && change.task === undefined) return change.upid
  if (!change.changed) return `${key} of ${label}: no changes${facts(change)}${restart(change)}`

  const warned = change.task?.outcome === 'warnings' ? `, with warnings (${change.task.exitStatus})` : ''
  const lines = [`${PAST[action](key, label)}${facts(change)}${warned}`, ...remarks(change)]
  if (action === 'resize' && change.disk !== undefined && hasStalePendingSize(change.disk)) {
    lines.push(
      'the disk has grown, but its pending change could not be updated, and will show the old size after a restart',
    )
  }

  return joinProse(lines, '\n')
}

export function plannedText(preview: DevicePreview): string {
  const {action, changes, commands, key, node} = preview
  const label = `${key} of ${guestLabel(preview)}`
  if (!changes) return `${label}: no changes${facts(preview)}`
  return [`would ${action} ${label} on ${node}${facts(preview)}`, ...commands.map((line) => `  ${line}`)].join('\n')
}

/** Describes a disk, e.g. `local-lvm:vm-101-disk-1, 32 GiB at /data (ssd, discard=on)`. */
export function changedDiskText(disk: DiskLine): string {
  const size = disk.sizeBytes === undefined ? '' : `, ${formatSize(disk.sizeBytes)}`
  const path = disk.mountPath === undefined ? '' : ` at ${disk.mountPath}`
  const options = optionsText(disk.options)
  return `${disk.volume}${size}${path}${options === '' ? '' : ` (${options})`}`
}

/** Describes disk options, e.g. `ssd, discard=on, backup=no`. */
export function optionsText(options: DiskLine['options']): string {
  return Object.entries(options)
    .map(([name, value]) => (value === true ? name : `${name}=${value === false ? 'no' : value}`))
    .join(', ')
}

/** Describes a NIC, e.g. `virtio BC:24:11:00:00:01 on vmbr0, vlan 20, firewall`. */
function nicText(nic: NicLine): string {
  const parts = [
    [nic.model ?? nic.interface, nic.mac, nic.bridge === undefined ? undefined : `on ${nic.bridge}`]
      .filter((part) => part !== undefined)
      .join(' '),
    nic.vlan === undefined ? undefined : `vlan ${nic.vlan}`,
    nic.ip,
    nic.ip6,
    nic.firewall ? 'firewall' : undefined,
    nic.rateMegabytesPerSecond === undefined ? undefined : `${nic.rateMegabytesPerSecond} MB/s`,
    nic.linkDown ? 'link down' : undefined,
  ]
  return parts.filter((part) => part !== undefined && part !== '').join(', ')
}

function facts(change: DeviceChange | DevicePreview): string {
  const {action, disk, nic, previousSizeBytes, previousStorage, to, volume} = change
  if (to !== undefined) {
    return ` to ${to.name ?? to.vmid} as ${to.key}${to.volume === undefined ? '' : `: ${to.volume}`}`
  }

  if (nic !== undefined) return `: ${nicText(nic.next ?? nic)}`
  if (disk === undefined) return volume === undefined ? '' : `: ${volume}`

  const before = previousSizeBytes === undefined ? '' : `, before ${formatSize(previousSizeBytes)}`
  const from = previousStorage === undefined || previousStorage === disk.storage ? '' : `, from ${previousStorage}`
  // A resize or a move acts on the attached volume at once, even if another change is pending.
  const shown = action === 'resize' || action === 'move' ? disk : (disk.next ?? disk)
  return `: ${changedDiskText(shown)}${before}${from}`
}

function restart({restartNeeded}: DeviceFacts): string {
  return restartNeeded === true ? '; it takes effect after a restart' : ''
}

/** Notes about the change, and what to do next. */
function remarks(change: DeviceChange): Prose[] {
  const {action, destroyed, keptAs, restartNeeded, type, volume} = change
  const topic = commandTopic(type)
  const name = change.name ?? change.vmid
  return [
    ...(restartNeeded === true
      ? [prose`it takes effect after a restart: ${homelab`proxmox ${topic} reboot ${name}`}`]
      : []),
    ...(action === 'resize' && type === 'qemu'
      ? ['grow the partition and the file system inside the VM too (growpart, resize2fs, xfs_growfs)']
      : []),
    ...(keptAs === undefined
      ? []
      : [
          action === 'remove'
            ? `its volume is still in use and kept as ${keptAs}`
            : prose`the ${action === 'move' ? 'old ' : ''}volume is kept as ${keptAs}; to remove it: ${homelab`proxmox ${topic} disk remove ${name} ${keptAs}`}`,
        ]),
    ...(destroyed === false && keptAs === undefined && volume !== undefined
      ? [`${volume} itself was not changed`]
      : []),
  ]
}
