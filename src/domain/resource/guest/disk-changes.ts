import {defined} from '../../defined.js'
import {failure, type Failure} from '../../failure.js'
import {commandTopic, type Guest} from '../../guest.js'
import {homelab, prose} from '../../text/advice.js'
import type {Settings, Value} from '../settings.js'
import {diskIn, hasFixedSize, parseDisk, withVolumeOf, type DiskValue} from './disks.js'
import {exactSize} from './values.js'

/** The configuration of a guest at one moment. */
export interface GuestState {
  readonly guest: Guest
  /** The whole configuration with its pending values, including `digest`, `lock`, `unusedN` and the mark in the notes. */
  readonly config: Settings
  /** The part of the configuration that files describe, and the pool. */
  readonly settings: Settings
  /** Keys whose values wait for a restart. */
  readonly pending: readonly string[]
  /** The configuration that is in effect. */
  readonly running: Settings
}

/** The present and the wanted content of a slot. */
export interface DiskChange {
  readonly key: string
  readonly present: DiskValue | undefined
  readonly wanted: DiskValue | undefined
  /** True if the slot keeps its data, possibly on another storage. */
  readonly keepsData: boolean
  readonly isMove: boolean
  /** The new size in bytes, if the disk has to grow. */
  readonly growTo?: number
}

/** A reason not to change a slot, with the closest value that is possible. */
interface DiskRefusal {
  readonly key: string
  readonly failure: Failure
  readonly closest?: Value
}

export function diskChange(key: string, before: Settings, after: Settings): DiskChange {
  const [present, wanted] = [diskIn(before, key), diskIn(after, key)]
  const isMove = present?.source === 'volume' && wanted?.source === 'request'
  const keepsData = isMove || (present?.source === 'volume' && present.volume === wanted?.volume)
  const grows = keepsData && !hasFixedSize(key) && (wanted?.sizeBytes ?? 0) > (present?.sizeBytes ?? 0)
  return {key, present, wanted, keepsData, isMove, ...defined({growTo: grows ? wanted?.sizeBytes : undefined})}
}

/** Refuses changes that would lose data, or that Proxmox VE cannot make. */
export function diskRefusal(change: DiskChange, state: GuestState, isUndo: boolean): DiskRefusal | undefined {
  const {keepsData, key, present, wanted} = change
  if (wanted === undefined) return undefined

  const cause = keepsData ? refuseForKept(change, state, isUndo) : refuseForNew(key, wanted, present, state, isUndo)
  if (cause === undefined) return undefined

  const hasOptions = present?.source === 'volume' && wanted.source === 'volume'
  return {key, failure: cause, ...(hasOptions && {closest: withVolumeOf(present, wanted)})}
}

function refuseForKept(
  {growTo, isMove, key, present, wanted}: DiskChange,
  state: GuestState,
  isUndo: boolean,
): Failure | undefined {
  const {guest, pending, running} = state
  const [from, to] = [present?.sizeBytes, wanted?.sizeBytes]
  // A size of 0 is a subvolume without a limit.
  if (!hasFixedSize(key) && from !== undefined && to !== undefined && to !== from && (to < from || from === 0)) {
    const size = from === 0 ? 'no size limit' : exactSize(from)
    return failure('refused', `has ${size}, and disks cannot shrink`, {hint: `Keep the size ${exactSize(from)}`})
  }

  if (growTo !== undefined && guest.template) {
    return failure('refused', 'the disks of a template are read-only', {hint: 'Set the size in its clones instead'})
  }

  const fixed = ['efitype', 'version'].find((name) => present?.parts.get(name) !== wanted?.parts.get(name))
  if (fixed !== undefined && !isUndo) {
    const hint = 'Detach the disk with null and apply, then describe a new one'
    return failure('refused', `${fixed} can only be set for a new disk`, {hint})
  }

  // A pending value would attach the old volume again at the next start.
  const isWaiting = isMove
    ? pending.includes(key)
    : growTo !== undefined && diskIn(running, key)?.volume !== present?.volume
  if (isWaiting) {
    return failure('refused', 'has a pending change', {
      hint: prose`Restart the guest first: ${homelab`proxmox ${commandTopic(guest.type)} reboot ${guest.vmid}`}`,
    })
  }

  return isMove && guest.type === 'lxc' && guest.status !== 'stopped'
    ? failure('refused', 'cannot move while the container is running', {
        hint: prose`Shut it down first: ${homelab`proxmox ${commandTopic(guest.type)} shutdown ${guest.vmid}`}`,
      })
    : undefined
}

function refuseForNew(
  key: string,
  wanted: DiskValue,
  present: DiskValue | undefined,
  {config, guest, running}: GuestState,
  isUndo: boolean,
): Failure | undefined {
  const inEffect = diskIn(running, key)
  if (wanted.source === 'external') {
    // An ISO image as a disk can only come from editing the file. Such a value can be kept, but not sent again.
    const isIsoDisk = wanted.volume.includes(':iso/') && wanted.parts.get('media') !== 'cdrom'
    const hint = `Write media: cdrom. To use it as a disk, edit /etc/pve/qemu-server/${guest.vmid}.conf on the node`
    return isIsoDisk ? failure('refused', 'the API accepts an ISO image only in a CD-ROM drive', {hint}) : undefined
  }

  if (wanted.source === 'volume') {
    // After a move or a conversion, the old volume is an outdated copy.
    if (
      isUndo &&
      present?.source === 'volume' &&
      (present.storage !== wanted.storage || present.format !== wanted.format)
    ) {
      const disk = [guest.vmid, key, wanted.storage ?? 'STORAGE']
      const move =
        guest.type === 'qemu' && wanted.format !== undefined
          ? homelab`proxmox vm disk move ${disk} --disk-format ${wanted.format}`
          : homelab`proxmox ${commandTopic(guest.type)} disk move ${disk}`
      const hint = prose`To move it back: ${move}`
      return failure('refused', `is ${present.volume} now, and its old volume lacks the data written since`, {hint})
    }

    return unusedVolumes(config).includes(wanted.volume) || inEffect?.volume === wanted.volume
      ? undefined
      : failure('refused', `${wanted.volume} is not an unused disk of this guest`)
  }

  if (wanted.storage === undefined || (wanted.source === 'request' && wanted.sizeBytes === undefined)) {
    return failure(
      'invalid-parameter',
      `is a new disk, and has no ${wanted.storage === undefined ? 'storage' : 'size'}`,
      {
        hint: 'Write it like {storage: local-lvm, size: 32GiB}',
      },
    )
  }

  // A device, a folder or a volume with a custom name is not moved, so the guest would get an empty disk in its place.
  if (present?.source === 'external' && present.parts.get('media') !== 'cdrom') {
    const hint =
      'To keep it, remove storage and size. To replace it with an empty disk, detach it with null and apply first'
    return failure('refused', `holds ${present.volume}, which cannot be moved or resized`, {hint})
  }

  return inEffect?.source === 'volume' && present === undefined
    ? failure('refused', `still holds ${inEffect.volume} until the next restart`, {
        hint: `To keep that disk, replace storage and size with "volume: ${inEffect.volume}"`,
      })
    : undefined
}

/** What happens to the data of a slot, as sentences. */
export function diskWarnings({isMove, keepsData, key, present, wanted}: DiskChange, {config}: GuestState): string[] {
  if (isMove) return [`${key} is copied to ${wanted?.storage}; its old volume stays as an unused disk`]
  if (keepsData || present?.volume === wanted?.volume) return []
  if (present?.source === 'volume') return [`${key} is detached; its volume ${present.volume} stays as an unused disk`]

  const unused = unusedVolumes(config)
  return wanted?.source === 'request' && unused.length > 0
    ? [`${key} gets a new, empty volume. To attach an unused disk instead, write "volume: ${unused.at(-1)}"`]
    : []
}

function unusedVolumes(config: Settings): string[] {
  return Object.entries(config)
    .filter(([key]) => /^unused\d+$/.test(key))
    .map(([, value]) => parseDisk(value).volume)
}
