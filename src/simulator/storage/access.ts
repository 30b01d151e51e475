import type {Call} from '../kernel/call.js'
import {die, PveError} from '../kernel/pve-error.js'
import type {StorageRecord} from '../kernel/state.js'
import {parseVolumeName, splitVolid} from './volume-name.js'
import {storageConfig} from './volumes.js'

/** A volume in the path or in a parameter: `STORAGE:NAME`, or only a name if the storage is known. */
export interface VolumeAddress {
  readonly storage: StorageRecord
  readonly volname: string
  readonly volid: string
}

/** @throws PveError 500 for an unknown storage, or for text that is a path instead of a volume */
export function addressOf(call: Call, volid: string): VolumeAddress {
  const parts = splitVolid(volid)
  if (parts) return {storage: storageConfig(call.world, parts.storage), volname: parts.volname, volid}
  return die(call.isRootPam ? `unable to parse volume ID '${volid}'` : 'Only root can pass arbitrary filesystem paths.')
}

/**
 * Checks that the caller may use a volume: with a privilege on its storage or on the guest that owns it, or because he acts for
 * that guest (`vmid`).
 * @throws PveError 403, or 500 for a name that the storage cannot parse
 */
export function checkVolumeAccess(call: Call, {storage, volname, volid}: VolumeAddress, vmid?: number): void {
  const {content, vmid: owner} = parseVolumeName(storage, volname)
  const path = `/storage/${storage.storage}`
  if (call.has(path, 'Datastore.Allocate')) return
  if (['import', 'iso', 'vztmpl'].includes(content)) {
    call.checkAny(path, 'Datastore.AllocateSpace', 'Datastore.Audit')
  } else if (owner !== undefined && owner === vmid) {
    // the guest owns the volume
  } else if (content === 'backup' && owner !== undefined) {
    call.check(path, 'Datastore.AllocateSpace')
    call.check(`/vms/${owner}`, 'VM.Backup')
  } else if (owner !== undefined) {
    call.check(path, 'Datastore.Audit')
    call.check(`/vms/${owner}`, 'VM.Config.Disk')
  } else {
    die(`missing privileges to access ${volid}`)
  }
}

/** Like `checkVolumeAccess`, but returns false instead of throwing. */
export function mayAccessVolume(call: Call, address: VolumeAddress): boolean {
  try {
    checkVolumeAccess(call, address)
    return true
  } catch (error) {
    if (error instanceof PveError) return false

    throw error
  }
}

/** A backup server checks the privileges of the storage's login before it looks for a snapshot. */
export function requireDeletePrivilege({config, isCreateOnly}: StorageRecord): void {
  if (isCreateOnly !== true) return

  const missing = `missing Datastore.Modify|Datastore.Prune on /datastore/${String(config['datastore'])}`
  die(`proxmox-backup-client failed: Error: permission check failed - ${missing}`)
}
