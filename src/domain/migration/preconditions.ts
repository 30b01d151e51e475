import {compact} from '../compact.js'
import {isCloudInitVolume} from '../device/disks.js'
import type {Guest, GuestType} from '../guest.js'
import {homelab, prose, type Prose} from '../text/advice.js'
import type {MoveMode} from './plan.js'

/** Preconditions as Proxmox VE reports them. */
export interface MigrationCheck {
  readonly running: boolean
  /** Missing storages by node. */
  readonly missingStorages?: Readonly<Record<string, readonly string[]>>
  /** By node, the keys of mapped devices that the node does not have. */
  readonly missingDevices?: Readonly<Record<string, readonly string[]>>
  /** HA resources that forbid a node, by node. */
  readonly blockingHaResources?: Readonly<Record<string, readonly string[]>>
  /** The nodes whose release would drop the guest's identity. */
  readonly outdatedNodes?: readonly string[]
  readonly localDisks: readonly LocalDisk[]
  /** Keys of devices passed through from the node, e.g. `usb0`. */
  readonly localResources: readonly string[]
}

export interface LocalDisk {
  readonly volume: string
  /** Key of the disk, e.g. `scsi0`; absent for an unattached disk. */
  readonly key?: string
  readonly sizeBytes?: number
  /** True for an image in a CD-ROM drive, which cannot be copied. */
  readonly cdrom: boolean
}

export interface MoveRequest {
  readonly target: string
  /** Containers: shut a running one down, move it, and start it there. */
  readonly restart?: boolean
  /** Copy the disks of a running VM that are on local storage. */
  readonly localDisks?: boolean
  /**
   * Target storages: a map such as `local-lvm:ceph,nas:ceph`, one storage for all disks, or `1` to keep the storage
   * names.
   */
  readonly storageMap?: string
  /** Ignore the free space of thin storages. */
  readonly overcommit?: boolean
  /** Delete the snapshots of series, if only they prevent the migration. */
  readonly deletesSeries?: boolean
  /** Bandwidth limit in KiB/s. */
  readonly bandwidthKib?: number
  /** How long a container gets to shut down. */
  readonly shutdownSeconds?: number
}

/**
 * Returns the reason why a guest cannot be migrated with these options, or undefined if none is known. Cloud-init
 * drives are listed like ISO images, but are copied, as are unused disks (docs/proxmox/cluster.md, "Migrating a VM").
 */
export function migrationObstacle(
  {type, vmid}: Pick<Guest, 'type' | 'vmid'>,
  check: MigrationCheck,
  request: MoveRequest,
): {readonly reason: string; readonly remedy: Prose} | undefined {
  const {target} = request
  if (check.outdatedNodes?.includes(target)) {
    return {
      reason: `${target} runs an older Proxmox VE, which cannot keep the guest's identity`,
      remedy: `Upgrade ${target} first, or choose another node`,
    }
  }

  const blocking = check.blockingHaResources?.[target] ?? []
  if (blocking.length > 0) {
    return {
      reason: `an HA rule keeps it separate from ${blocking.join(', ')} on ${target}`,
      remedy: 'Move the other guest first, or change the rule',
    }
  }

  const disks = check.localDisks.filter(({volume}) => !isCloudInitVolume(volume))
  const discs = disks.filter(({cdrom}) => cdrom)
  if (discs.length > 0) {
    return {
      reason: `the image ${discs[0]?.volume} in its CD/DVD drive is on local storage`,
      remedy: prose`To remove it: ${homelab`proxmox vm config set ${vmid} ${discs[0]?.key ?? 'ide2'}=none,media=cdrom`}`,
    }
  }

  if (check.localResources.length > 0) {
    return {
      reason: `it uses devices of its node: ${check.localResources.join(', ')}`,
      remedy: 'Remove them from the configuration, or use resource mappings',
    }
  }

  const devices = check.missingDevices?.[target] ?? []
  if (devices.length > 0) {
    return {
      reason: `${target} has no mapped device for ${devices.join(', ')}`,
      remedy: prose`Map a device of that node too, or remove it from the guest. To list the mappings: ${homelab`proxmox mapping pci list`}, or usb, or dir`,
    }
  }

  const missing = check.missingStorages?.[target] ?? []
  if (missing.length > 0 && request.storageMap === undefined) {
    return {
      reason: `${missing.join(', ')} ${missing.length === 1 ? 'is' : 'are'} not on ${target}`,
      remedy: `Choose a storage on the target: --target-storage STORAGE, or ${missing[0]}:STORAGE`,
    }
  }

  if (type === 'lxc' && check.running && request.restart !== true) {
    return {
      reason: 'a running container must be restarted to migrate',
      remedy: 'Use --restart, or shut it down first',
    }
  }

  const attached = compact(disks.map(({key}) => key))
  if (type === 'qemu' && check.running && attached.length > 0 && request.localDisks !== true) {
    return {
      reason: `its disks ${attached.join(', ')} are on local storage`,
      remedy: 'Use --with-local-disks to copy them live, or shut it down first',
    }
  }

  return undefined
}

export function moveModeOf(type: GuestType, running: boolean): MoveMode {
  if (!running) return 'offline'
  return type === 'qemu' ? 'online' : 'restart'
}
