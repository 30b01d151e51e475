import type {DiskLine} from '../../domain/device/disks.js'
import type {GuestNic} from '../../domain/device/nics.js'
import {asBytes} from './human.js'

/** Describes a disk in one line, e.g. `scsi0: 16 GiB on local-lvm`. */
export function diskText({key, kind, mountPath, sizeBytes, storage, volume}: DiskLine): string {
  if (kind === 'cdrom') return `${key}: CD-ROM, ${volume === 'none' ? 'empty' : volume}`
  if (kind === 'cloudinit') return `${key}: cloud-init drive`

  const facts = joined(
    sizeBytes && storage ? `${asBytes(sizeBytes)} on ${storage}` : volume,
    kind !== 'rootfs' && mountPath && `mounted at ${mountPath}`,
  )
  return `${key}: ${facts}`
}

/** Describes a NIC in one line, e.g. `net0: vmbr0, VLAN 20, virtio`. */
export function nicText({bridge, firewall, ip, key, linkDown, mac, model, vlan}: GuestNic): string {
  const facts = joined(
    bridge,
    vlan && `VLAN ${vlan}`,
    model,
    ip,
    mac,
    firewall && 'firewall',
    linkDown && 'disconnected',
  )
  return `${key}: ${facts}`
}

/** Joins facts with commas, and leaves out the falsy ones. */
export function joined(...facts: (0 | false | string | undefined)[]): string {
  return facts.filter(Boolean).join(', ')
}
