import {withConfigLock} from '../guest/config-lock.js'
import {checkLock, withOptions} from '../guest/guests.js'
import {volumeKey, type VolumeRecord} from '../kernel/state.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {freeVolume} from '../storage/volumes.js'
import {qemuVersion} from './config/identity.js'
import {endRunWithCleanup, requireRunning, unlock} from './power.js'
import {allocateState, saveState} from './snapshots.js'
import {loadVm, setVmOptions, updateVm} from './vm.js'

/** Hibernates a VM, like `suspend todisk=1`: saves its memory and stops it. Until its next start, it has the lock `suspended`. */
export async function hibernateVm(
  world: World,
  node: string,
  vmid: number,
  task: Task,
  {skiplock, storage}: {readonly skiplock: boolean; readonly storage: string | undefined},
): Promise<void> {
  let state: VolumeRecord | undefined
  await withConfigLock(world, {node, vmid}, {task}, () => {
    const guest = loadVm(world, node, vmid)
    if (!skiplock) checkLock(guest)

    requireRunning(guest)
    const date = new Date(world.clock.nowMs()).toISOString().slice(0, 10)
    state = allocateState(world, guest, `suspend-${date}`, task, storage)
    const version = qemuVersion(world).split('.').slice(0, 2).join('.')
    updateVm(
      world,
      guest,
      {
        config: withOptions(guest.config, {
          lock: 'suspending',
          vmstate: state.volid,
          runningmachine: `pc-i440fx-${version}+pve0`,
        }),
      },
      task.upid,
    )
  })
  try {
    await saveState(state!, loadVm(world, node, vmid), task)
    await withConfigLock(world, {node, vmid}, {task}, () => {
      endRunWithCleanup(world, node, vmid)
      setVmOptions(world, node, vmid, {lock: 'suspended'}, task.upid)
    })
  } catch (error) {
    freeVolume(world, volumeKey(state!))
    setVmOptions(world, node, vmid, {vmstate: null, runningmachine: null}, task.upid)
    unlock(world, node, vmid, 'suspending')
    throw error
  }
}
