import {compact} from '../compact.js'
import {ownerOf} from '../device/deletion.js'
import {parseDiskSpec} from '../device/disk-spec.js'
import {readDisk} from '../device/disks.js'
import {commandTopic, type Guest, type GuestType} from '../guest.js'
import {homelab, prose, type Advice, type Prose} from '../text/advice.js'
import {formatPropertyString, parsePropertyString} from '../text/property-string.js'
import type {VolumeFate} from './volume-fates.js'

type Owner = Pick<Guest, 'type' | 'vmid'>

/** Names a volume with its slot: `scsi1 (tank:vm-100-disk-1)`. */
export function volumeLabel({key, volume}: Pick<VolumeFate, 'key' | 'volume'>): string {
  return key === undefined ? volume : `${key} (${volume})`
}

/** The lines of a plan for the volumes whose fate is the purpose of the operation. `volumeWarnings` has the others. */
export function volumeSteps(fates: readonly VolumeFate[]): string[] {
  const steps: string[] = []
  for (const volume of fates) {
    const {fate, key} = volume
    const label = volumeLabel(volume)
    if (fate === 'replaced') steps.push(`replace ${label}`)
    if (fate === 'rewound') steps.push(`rewind ${label}`)
    if (fate === 'attached') steps.push(`attach ${label} again, with its current data`)
    if (fate === 'kept' && key !== undefined) steps.push(`keep ${label}`)
    if (fate === 'erased' && key === undefined) steps.push(`delete the old cloud-init drive ${label}`)
  }

  return steps
}

/** The warnings of a plan: data that is lost, and volumes that the guest will not use. */
export function volumeWarnings(type: GuestType, fates: readonly VolumeFate[]): string[] {
  return compact(fates.map((volume) => warningAbout(type, volume)))
}

function warningAbout(type: GuestType, volume: VolumeFate): string | undefined {
  const {fate, key, reason, unsaved} = volume
  const label = volumeLabel(volume)
  if (fate === 'missing') return missingWarning(type, volume)
  if (fate === 'detached') return `${label} will be detached, and keeps its data`
  if (fate === 'blocked') return `${label} cannot be attached, so the guest will stay stopped: ${reason}`
  if (key === undefined) return fate === 'kept' ? survivorWarning(type, label) : undefined
  if (fate === 'attached' || fate === 'kept') return undefined
  if (unsaved) return `${label} is left out of backups, and will be ${fate === 'rewound' ? 'rewound' : 'erased'}`
  return fate === 'erased' ? `${label} will be erased, and the backup has no data for ${key}` : undefined
}

function missingWarning(type: GuestType, volume: VolumeFate): string {
  const warning =
    type === 'lxc'
      ? `${volumeLabel(volume)} is not in the backup and will be empty`
      : `${volumeLabel(volume)} is not in the backup and will not be restored`
  if (volume.reason === undefined) return warning
  return `${warning}: ${volume.reason}. If its pool has survived, import the pool and add the storage first`
}

/** The warning about a volume that has the VMID of a restored guest, but is not attached to it. */
export function survivorWarning(type: GuestType, volume: string): string {
  const warning = `${volume} is kept but not attached, and may be newer than the backup`
  return type === 'lxc' ? warning : `${warning}. It becomes an unused disk, so deleting the VM erases it`
}

/**
 * The lines of a result that say how to attach the volumes that have lost their slots.
 * @param config the configuration after the operation
 */
export function detachedNotes(guest: Owner, fates: readonly VolumeFate[], config: object): Prose[] {
  return fates
    .filter(({fate}) => fate === 'detached')
    .map(
      (volume) => prose`${volumeLabel(volume)} was detached; to attach it: ${reattachCommand(guest, volume, config)}`,
    )
}

/**
 * The command that attaches a volume with its options, in its old slot if that is free.
 * @param config the configuration that the command will meet
 */
export function reattachCommand(
  {type, vmid}: Owner,
  {key = '', line = '', volume}: VolumeFate,
  config: object,
): Advice {
  const options = new Map(parsePropertyString(line, {defaultKey: 'volume'}))
  for (const name of ['file', 'size', 'volume']) options.delete(name)

  // Without this, `disk attach` would add the mount point to the backups.
  const {kind, storage} = readDisk(type, key, line)
  if (kind === 'mount' && !options.has('backup')) options.set('backup', '0')

  const disk = formatPropertyString([['', volume], ...options])
  if (key in config) return homelab`proxmox ${commandTopic(type)} disk attach ${vmid} ${disk}`

  // `disk attach` checks that the volume exists and that the slot is free, but it does not take every disk.
  const isForeign = storage !== undefined && ownerOf(volume) !== vmid
  if (isForeign || kind === 'efi' || kind === 'tpm' || parseDiskSpec(disk, type).isErr()) {
    return homelab`proxmox ${commandTopic(type)} config set ${vmid} ${`${key}=${line}`}`
  }

  return homelab`proxmox ${commandTopic(type)} disk attach ${vmid} ${disk} --slot ${key}`
}
