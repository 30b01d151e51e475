/** Snapshots that a storage has, but no guest's configuration names. The messages are those of Proxmox VE 9.2. */

import {die} from '../kernel/pve-error.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'

/** Fails the rollback of a ZFS volume to the snapshot `name`, if its guest has the fault `foreign-snapshot`. */
export function checkForeignSnapshot(world: World, vmid: number, volid: string, name: string): void {
  const [id = ''] = volid.split(':')
  if (world.store.of('storages').get(id)?.type !== 'zfspool' || !hasFault(world, vmid, 'foreign-snapshot')) return

  die(`can't rollback, '${name}' is not most recent snapshot on '${volid}'`)
}

/** Fails the backup snapshot of an LVM-thin volume, if its container has the fault `leftover-snapshot`. */
export function checkLeftoverSnapshot(world: World, vmid: number, volid: string, task: Task): void {
  const [id = '', volume = ''] = volid.split(':')
  const storage = world.store.of('storages').get(id)
  if (storage?.type !== 'lvmthin' || !hasFault(world, vmid, 'leftover-snapshot')) return

  const group = String(storage.config['vgname'])
  const name = `snap_${volume}_vzdump`
  task.log('snapshot create failed: starting cleanup')
  task.log("no lock found trying to remove 'backup'  lock")
  die(
    `lvcreate snapshot '${group}/${name}' error:   Logical Volume "${name}" already exists in volume group "${group}"`,
  )
}

function hasFault(world: World, vmid: number, kind: 'foreign-snapshot' | 'leftover-snapshot'): boolean {
  return [...world.store.of('faults').values()].some(({spec}) => spec.kind === kind && spec.vmid === vmid)
}
