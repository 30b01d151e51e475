import {withConfigLock} from '../../guest/config-lock.js'
import {checkLock, guestOn, loadGuest} from '../../guest/guests.js'
import {isHaManaged, requestHaState, requestStart} from '../../guest/ha-request.js'
import {overruling} from '../../guest/power.js'
import type {Call, Routes} from '../../kernel/call.js'
import {die, paramError} from '../../kernel/pve-error.js'
import {rebootContainer, startContainer, stopContainer} from '../../lxc/power.js'
import {currentStatus} from '../../lxc/view.js'

const PATH = '/nodes/{node}/lxc/{vmid}/status'
/** Directory for checkpoints, which containers do not support in any release. */
const CHECKPOINTS = '/var/lib/vz/dump'

export const lxcStatusRoutes: Routes = {
  [`GET ${PATH}`]({world, node, vmid}) {
    loadGuest(world, 'lxc', node, vmid)
    return ['current', 'start', 'stop', 'shutdown', 'migrate'].map((subdir) => ({subdir}))
  },

  [`GET ${PATH}/current`]: ({world, node, vmid}) => currentStatus(world, loadGuest(world, 'lxc', node, vmid)),

  [`POST ${PATH}/start`](call) {
    const {world, node, vmid} = call
    const skiplock = skipLock(call)
    if (isRunning(call)) die(`CT ${vmid} already running`)

    world.checkQuorum(node)
    return requestStart(call, 'lxc', (task) => startContainer(world, node, vmid, task, {skiplock}))
  },

  [`POST ${PATH}/stop`](call) {
    const {world, node, vmid} = call
    const skiplock = skipLock(call)
    requireRunning(call)
    const overrule = overruling(call, 'lxc')
    if (isHaManaged(call, 'lxc', vmid)) return requestHaState(call, 'lxc', vmid, 'stop')
    return call.startTask('vzstop', vmid, async (task) => {
      await overrule(task)
      await stopContainer(world, node, vmid, task, {skiplock})
    })
  },

  [`POST ${PATH}/shutdown`](call) {
    const {world, node, vmid} = call
    requireRunning(call)
    if (isHaManaged(call, 'lxc', vmid)) return requestHaState(call, 'lxc', vmid, 'stop')

    const options = {shutdown: true, force: call.flag('forceStop') ?? false, timeout: call.number('timeout')}
    return call.startTask('vzshutdown', vmid, (task) => stopContainer(world, node, vmid, task, options))
  },

  [`POST ${PATH}/reboot`](call) {
    const {world, node, vmid} = call
    // the real server calls the container a VM here, too
    if (!isRunning(call)) die(`VM ${vmid} not running`)
    return call.startTask('vzreboot', vmid, (task) => rebootContainer(world, node, vmid, task, call.number('timeout')))
  },

  /** Suspending a container does not work in any release: the task fails. */
  [`POST ${PATH}/suspend`](call) {
    requireRunning(call)
    return checkpoint(call, 'vzsuspend', '-s')
  },

  [`POST ${PATH}/resume`](call) {
    if (isRunning(call)) die(`CT ${call.vmid} already running`)

    call.world.checkQuorum(call.node)
    return checkpoint(call, 'vzresume', '-r --foreground')
  },
}

function checkpoint(call: Call, type: string, options: string): string {
  const {world, node, vmid} = call
  return call.startTask(type, vmid, (task) =>
    withConfigLock(world, {type: 'lxc', node, vmid}, {task}, () => {
      checkLock(loadGuest(world, 'lxc', node, vmid))
      task.log(`lxc-checkpoint: ${vmid}: tools/lxc_checkpoint.c: main: 277 Failed to checkpoint ${vmid}.`)
      die(`command 'lxc-checkpoint -n ${vmid} ${options} -D ${CHECKPOINTS}' failed: exit code 1`)
    }),
  )
}

function skipLock(call: Call): boolean {
  const skiplock = call.flag('skiplock') ?? false
  if (skiplock && !call.isRootPam) paramError({skiplock: 'Only root may use this option.'})
  return skiplock
}

function isRunning({world, node, vmid}: Call): boolean {
  return guestOn(world, 'lxc', node, vmid)?.run !== undefined
}

function requireRunning(call: Call): void {
  if (!isRunning(call)) die(`CT ${call.vmid} not running`)
}
