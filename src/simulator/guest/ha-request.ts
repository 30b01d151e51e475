import {isAtLeast} from '../../schema/release.js'
import {queueCommand} from '../ha/resources.js'
import type {Call} from '../kernel/call.js'
import {die} from '../kernel/pve-error.js'
import type {PropertyRecord} from '../kernel/state.js'
import type {TaskBody} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {guestLabel, type GuestType} from './guests.js'

/** How long the HA manager's command needs to queue a request. */
const REQUEST_SECONDS = 1

/** `ct:200` or `vm:100`. */
export function haId(type: GuestType, vmid: number): string {
  return `${guestLabel(type).toLowerCase()}:${vmid}`
}

export function haResource(world: World, type: GuestType, vmid: number): PropertyRecord | undefined {
  return world.store.of('haResources').get(haId(type, vmid))
}

/** True if HA manages the guest, so that it must be asked to start, stop or move it. False for calls of the HA manager itself. */
export function isHaManaged(
  {world, byHa = false}: {readonly world: World; readonly byHa?: boolean},
  type: GuestType,
  vmid: number,
): boolean {
  const resource = byHa ? undefined : haResource(world, type, vmid)
  const ignoresAll = world.store.of('haManager').get('manager')?.disarm?.mode === 'ignore'
  return resource !== undefined && resource['state'] !== 'ignored' && !ignoresAll
}

/** The field `ha` in the status of a guest. */
export function haStatus(world: World, type: GuestType, vmid: number): PropertyRecord {
  const resource = haResource(world, type, vmid)
  if (!resource || !isHaManaged({world}, type, vmid)) return {managed: 0}

  const {group} = resource
  const service = world.store.of('haManager').get('manager')?.services[haId(type, vmid)]
  return {managed: 1, state: service?.state ?? null, ...(!isAtLeast(world.release, '9.2') && {group: group ?? null})}
}

/** Asks HA to start or stop a guest. The task only queues the request, so it ends at once. */
export function requestHaState(call: Call, type: GuestType, vmid: number, action: 'start' | 'stop'): string {
  const {world} = call
  return call.startTask(`ha${action}`, vmid, async (task) => {
    task.log(`Requesting HA ${action} for ${guestLabel(type)} ${vmid}`)
    await task.sleep(REQUEST_SECONDS)
    const id = haId(type, vmid)
    const resource = haResource(world, type, vmid)
    // `stop` has no time limit for the shutdown
    const timeout = call.template.endsWith('/stop') ? 0 : call.number('timeout')
    const stop = ['stop', id, timeout].join(' ').trim()
    if (action === 'stop' && !world.isQuorate(call.node)) {
      task.log("cfs-lock 'domain-ha' error: no quorum!")
      die(`command 'ha-manager crm-command ${stop}' failed: exit code 13`)
    }

    if (action === 'start' && haStatus(world, type, vmid)['state'] === 'error') {
      task.log(`service '${id}' in error state, must be disabled and fixed first`)
      die(`command 'ha-manager set ${id} --state started' failed: exit code 255`)
    }

    if (action === 'stop') queueCommand(world, stop)
    else if (resource) world.store.of('haResources').put(id, {...resource, state: 'started'})
  })
}

/** Starts a guest in a task of its own, or asks HA to do so. */
export function requestStart(call: Call, type: GuestType, start: TaskBody): string {
  if (isHaManaged(call, type, call.vmid)) return requestHaState(call, type, call.vmid, 'start')
  return call.startTask(type === 'qemu' ? 'qmstart' : 'vzstart', call.vmid, start)
}

/** Asks HA to migrate a guest. */
export function requestHaMigration(call: Call, type: GuestType, vmid: number, target: string): string {
  const {world} = call
  return call.startTask('hamigrate', vmid, async (task) => {
    task.log(`Requesting HA migration for ${guestLabel(type)} ${vmid} to node ${target}`)
    await task.sleep(REQUEST_SECONDS)
    queueCommand(world, `migrate ${haId(type, vmid)} ${target}`)
  })
}
