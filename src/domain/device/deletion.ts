import {failure, type Failure} from '../failure.js'
import {commandTopic, guestLabel, type Guest} from '../guest.js'
import {homelab, prose, runOn} from '../text/advice.js'
import {listGuestDisks, parseStorageId, type DiskLine} from './disks.js'

/** A volume that is deleted with its guest. */
export interface DeletedVolume {
  /** Key of the disk, e.g. `scsi0`; absent if the configuration does not contain the volume. */
  readonly key?: string
  readonly volume: string
  readonly sizeBytes?: number
}

/** All facts that decide whether a guest may be deleted. */
export interface DeletionFacts {
  /** True if a backup task may hold the guest's lock. Without one, the lock is stale. */
  readonly isBackupRunning?: boolean
  readonly guest: Guest
  readonly config: Readonly<Record<string, unknown>>
  /** Current status: `running`, `stopped`, … */
  readonly status: string
  /** VMs or containers that are linked clones of this template. */
  readonly linkedClones: readonly Guest[]
  readonly replicationJobs: readonly string[]
  readonly backupJobs: readonly string[]
}

export interface DeletionChecks {
  readonly stopFirst: boolean
  readonly purge: boolean
}

/** The volumes that belong to the guest itself, without ISO images, directories of the node and disks of other guests. */
export function volumesToDelete(
  guest: Pick<Guest, 'type' | 'vmid'>,
  config: Readonly<Record<string, unknown>>,
): DeletedVolume[] {
  const texts: Record<string, string> = {}
  for (const [key, value] of Object.entries(config)) {
    if (typeof value === 'string') texts[key] = value
  }

  return listGuestDisks(guest.type, {now: texts, next: texts})
    .filter(({kind, volume}) => kind !== 'cdrom' && kind !== 'bind' && ownerOf(volume) === guest.vmid)
    .map(({key, volume, sizeBytes}: DiskLine) => ({key, volume, ...(sizeBytes !== undefined && {sizeBytes})}))
}

/** The VMID in the name of a volume: `local-lvm:vm-100-disk-0`, `nas:9000/base-9000-disk-0.qcow2/101/vm-101-disk-0.qcow2`. */
export function ownerOf(volume: string): number | undefined {
  const file = volume.slice(volume.lastIndexOf('/') + 1)
  // On a file storage, the directory names the owner, and the file can have any name.
  const directory = /[/:](\d+)\/[^/]+\.(?:qcow2|raw|vmdk)$/.exec(
    parseStorageId(volume) === undefined ? '' : volume,
  )?.[1]
  const owner = directory ?? /(?:^|:)(?:base|basevol|subvol|vm)-(\d+)-/.exec(file)?.[1]
  return owner === undefined ? undefined : Number(owner)
}

/** VMIDs of linked clones that use this volume. Storages that need the base volume include it in the name (`base-9000-disk-0/vm-101-disk-0`). */
export function linkedCloneVmids(base: string, volumes: readonly string[]): number[] {
  const name = base.split(/[/:]/).at(-1) || base
  return volumes
    .filter((volume) => volume.split(/[/:]/).slice(0, -1).includes(name))
    .map((volume) => ownerOf(volume))
    .filter((owner) => owner !== undefined)
}

/**
 * Returns the reason why a guest must not be deleted, or undefined. Includes the cases that Proxmox VE would refuse, so
 * that no request is sent for them.
 */
export function refusalOf(facts: DeletionFacts, request: DeletionChecks): Failure | undefined {
  const {config, guest, linkedClones, replicationJobs, status} = facts
  const {node, vmid} = guest
  const label = guestLabel(guest)
  const tool = commandTopic(guest.type)
  const details = {vmid, node}
  if (isSet(config['protection'])) {
    return failure('protected', `${label} is protected from being removed`, {
      hint: prose`Remove the protection first: ${homelab`proxmox ${tool} config set ${vmid} protection=0`}`,
      details: {...details, reason: 'guest-protected'},
    })
  }

  const waitsForBackup = request.stopFirst && config['lock'] === 'backup' && facts.isBackupRunning === true
  if (config['lock'] !== undefined && !waitsForBackup) {
    return failure('locked', `${label} is locked (${String(config['lock'])})`, {
      hint: prose`To see running tasks: ${homelab`proxmox task list`}; to remove a stale lock: "${runOn('node', node)`${guest.type === 'qemu' ? 'qm' : 'pct'} unlock ${vmid}`}" on ${node}`,
      details: {...details, reason: 'guest-locked', lock: String(config['lock'])},
    })
  }

  if (linkedClones.length > 0) {
    return failure(
      'refused',
      `cannot delete ${label}: ${linkedClones.map((clone) => guestLabel(clone)).join(', ')} ${linkedClones.length === 1 ? 'is a linked clone' : 'are linked clones'} of it`,
      {
        hint: `Delete the linked clones first, or move their disks to another storage`,
        details: {
          ...details,
          reason: 'linked-clones-exist',
          linkedClones: linkedClones.map((clone) => ({
            vmid: clone.vmid,
            ...(clone.name !== undefined && {name: clone.name}),
            node: clone.node,
          })),
        },
      },
    )
  }

  if (status !== 'stopped' && !request.stopFirst) {
    return failure('conflict', `${label} is ${status}`, {
      hint: prose`Shut it down first (${homelab`proxmox ${tool} shutdown ${vmid}`}), or stop it with --force`,
      details: {...details, reason: 'is-running', status},
    })
  }

  const uses = [
    ...(guest.haState === undefined ? [] : ['a high-availability resource']),
    ...(replicationJobs.length === 0 ? [] : [`replicated by job ${replicationJobs.join(', ')}`]),
  ]
  if (uses.length > 0 && !request.purge) {
    return failure('refused', `${label} is ${uses.join(' and ')}`, {
      hint: `Add --purge to remove these entries too`,
      details: {
        ...details,
        reason: guest.haState === undefined ? 'replicated' : 'used-by-ha',
        ...(guest.haState !== undefined && {haState: guest.haState}),
        ...(replicationJobs.length > 0 && {replicationJobs}),
      },
    })
  }

  return undefined
}

/** Warnings that do not prevent the deletion. */
export function deletionWarnings({backupJobs, guest}: DeletionFacts, {purge}: DeletionChecks): string[] {
  if (purge || backupJobs.length === 0) return []
  return [`${guestLabel(guest)} stays in backup job ${backupJobs.join(', ')}; to remove it there too, add --purge`]
}

function isSet(value: unknown): boolean {
  return value !== undefined && value !== '' && String(value) !== '0'
}
