import type {GuestConfig} from '../kernel/state.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'

/** Replaces the whole configuration of a guest if its restore is killed (docs/proxmox/backups.md, "A killed task"). */
export function leaveIfKilled(world: World, task: Task, vmid: number, config: GuestConfig): void {
  task.killed.addEventListener('abort', () => {
    const guests = world.store.of('guests')
    const isUnfinished = guests.get(vmid)?.config['lock'] === 'create'
    if (isUnfinished) guests.update(vmid, {config, snapshots: undefined, pending: undefined})
  })
}
