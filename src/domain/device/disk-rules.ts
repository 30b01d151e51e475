import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {commandTopic, guestLabel, guestNoun, type Guest, type GuestType} from '../guest.js'
import {homelab, prose, type Advice, type Prose} from '../text/advice.js'
import {formatSize, parseSize} from '../text/size.js'
import type {DiskKind, GuestDisk} from './disks.js'

/** Why an operation is not possible with some kinds of disks. */
type Reasons = Readonly<Partial<Record<DiskKind, string>>>

export const NOT_RESIZED: Reasons = {
  bind: 'it is a directory or device of the node',
  cdrom: 'it is a CD-ROM drive',
  cloudinit: 'it is the cloud-init drive',
  efi: "the firmware's variables have a fixed size",
  tpm: "the TPM's state has a fixed size",
  unused: 'it is not attached. Attach it first: disk attach',
}
export const NOT_MOVED: Reasons = {
  bind: 'it is a directory or device of the node',
  cdrom: 'it is a CD-ROM drive',
  unused: 'it is not attached. Attach it first: disk attach',
}
export const NOT_SET: Reasons = {
  cdrom: 'it is a CD-ROM drive',
  cloudinit: 'it is the cloud-init drive',
  efi: 'an EFI disk has no such options',
  tpm: "the TPM's state has no such options",
  unused: 'it is not attached. Attach it first: disk attach',
}
export const NOT_DETACHED: Reasons = {rootfs: 'a container needs its root disk'}
export const NOT_REASSIGNED: Reasons = {
  bind: 'it is a directory or device of the node',
  cdrom: 'it is a CD-ROM drive',
  cloudinit: 'it is the cloud-init drive',
  rootfs: 'a container needs its root disk',
}

/** Fails with `refused` if the operation is not possible for this kind of disk. */
export function checkKind(guest: Guest, disk: GuestDisk, what: string, reasons: Reasons): Result<GuestDisk, Failure> {
  const why = reasons[disk.kind]
  return why === undefined
    ? ok(disk)
    : fail('refused', `Cannot ${what} of ${guestLabel(guest)}: ${why}`, {
        details: {reason: 'disk-kind', disk: disk.key, diskKind: disk.kind},
      })
}

/** The requested size of a disk; `relative`: to be added to its present size. */
interface NewSize {
  readonly relative: boolean
  readonly bytes: number
}

/**
 * Parses `+10GiB`, `40GiB` or `40`. A number without unit is GiB; Proxmox VE would read it as bytes. Fails with `usage`
 * for an invalid size.
 */
export function parseNewSize(text: string): Result<NewSize, Failure> {
  const relative = text.startsWith('+')
  const rest = relative ? text.slice(1) : text
  return parseSize(rest, {unit: 'GiB'})
    .map((bytes) => ({relative, bytes}))
    .mapErr((failed) => ({...failed, details: {field: 'size', value: text}}))
}

/**
 * Returns the new size of a disk in bytes. Fails with `invalid-parameter` if the disk would shrink, and with `refused`
 * if the size is relative and the current size is unknown.
 */
export function newSize(guest: Guest, disk: GuestDisk, desired: NewSize): Result<number, Failure> {
  const {key, sizeBytes} = disk
  if (sizeBytes === undefined && desired.relative) {
    return fail('refused', `the configuration of ${guestLabel(guest)} does not contain the size of ${key}`, {
      hint: 'Use the new size, without a plus',
    })
  }

  const oldBytes = sizeBytes ?? 0
  const requested = (desired.relative ? oldBytes : 0) + desired.bytes
  // Proxmox VE counts in KiB, and rounds up.
  const bytes = Math.ceil(requested / 1024) * 1024
  if (bytes >= oldBytes) return ok(bytes)

  return fail(
    'invalid-parameter',
    `${key} of ${guestLabel(guest)} has ${formatSize(oldBytes)} and cannot shrink to ${formatSize(bytes)}`,
    {
      hint: shrinkHint(guest, disk, bytes),
      details: {reason: 'disk-shrink', disk: key, sizeBytes, wantedBytes: bytes},
    },
  )
}

function shrinkHint(
  guest: Guest,
  {key, mountPath = '/mnt/data', storage = 'STORAGE'}: GuestDisk,
  bytes: number,
): Prose {
  if (key === 'rootfs') {
    return 'A root disk cannot be replaced either. Create a container with a smaller disk, and copy the data over'
  }

  const name = guest.name ?? guest.vmid
  const smaller = `${storage}:${formatSize(bytes).replace(' ', '')}`
  const newPath = mountPath.replace(/\/?$/, '-new')
  const add =
    guest.type === 'lxc'
      ? homelab`proxmox lxc disk add ${name} ${smaller} --mount ${newPath}`
      : homelab`proxmox vm disk add ${name} ${smaller}`
  const remove = homelab`proxmox ${commandTopic(guest.type)} disk remove ${name} ${key}`
  return prose`Add a smaller disk (${add}), copy the data over inside the ${guestNoun(guest.type)}, then remove this one (${remove})`
}

/**
 * Suggests attaching a volume to the guest that owns it. Proxmox VE forgets the path of a detached mount point.
 * @param disk a volume ID, or `unusedN`
 */
export function attachCommand(type: GuestType, guest: number | string, disk: string): Advice {
  return type === 'lxc'
    ? homelab`proxmox lxc disk attach ${guest} ${disk} --mount /PATH`
    : homelab`proxmox vm disk attach ${guest} ${disk}`
}
