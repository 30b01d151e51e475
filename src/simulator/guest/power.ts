import type {Call} from '../kernel/call.js'
import {paramError} from '../kernel/pve-error.js'
import type {GuestRecord} from '../kernel/state.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {isZoneOn} from '../network/sdn-state.js'
import {isHaManaged} from './ha-request.js'

/** Default time limit of a shutdown, in seconds. */
const SHUTDOWN_SECONDS = 60
const FIRST_PID = 2000
const PID_RANGE = 30_000

export interface StopOptions {
  readonly skiplock?: boolean | undefined
  /** Shut the guest down instead of stopping it at once. */
  readonly shutdown?: boolean
  /** Stop the guest if it exceeds the time limit. */
  readonly force?: boolean
  /** Time limit in seconds. */
  readonly timeout?: number | undefined
}

/** The process of a guest that is being started. */
export function newRun(
  world: World,
  {behaviour, config}: Pick<GuestRecord, 'behaviour' | 'config'>,
): NonNullable<GuestRecord['run']> {
  const bootFault = behaviour?.system?.bootFault
  return {
    pid: FIRST_PID + (world.meta.lastPid % PID_RANGE),
    startedAt: world.clock.nowMs(),
    config,
    ...(bootFault && {bootFault}),
    ...(bootFault && bootFault !== 'unit-fail' && bootFault !== 'unit-crash-loop' && {isBootStuck: true}),
  }
}

/** Time limit of the shutdown in seconds: the requested one, or that of the guest's `startup` option. */
export function shutdownSeconds({config}: Pick<GuestRecord, 'config'>, timeout: number | undefined): number {
  const configured = /(?:^|,)down=(\d+)/.exec(String(config['startup'] ?? ''))?.[1]
  return timeout ?? Number(configured ?? SHUTDOWN_SECONDS)
}

/** True if a node has the bridge of a guest's NIC. */
export function hasBridge(world: World, node: string, bridge: string): boolean {
  const vnet = world.store.of('sdn').get(`vnets/${bridge}`)
  return (
    world.store.of('network').get(`${node}/${bridge}`)?.active !== undefined ||
    (vnet !== undefined && isZoneOn(world, String(vnet['zone']), node))
  )
}

/** Waits until a guest that does not react is stopped by another request. Returns false if that does not happen in time. */
export async function awaitStop(task: Task, seconds: number, isStopped: () => boolean): Promise<boolean> {
  for (let waited = 0; waited < seconds && !isStopped(); waited++) await task.patience(1)
  return isStopped()
}

/**
 * Implements `overrule-shutdown` of a stop request: ends running shutdown tasks of the guest that hold its lock, if the caller
 * may stop them.
 * @throws PveError 400 if HA manages the guest
 */
export function overruling(call: Call, type: GuestRecord['type']): (task: Task) => Promise<void> {
  const {world, node, vmid, user} = call
  if (!call.flag('overrule-shutdown')) return () => Promise.resolve()
  if (isHaManaged(call, type, vmid)) paramError({'overrule-shutdown': 'Not applicable for HA resources.'})

  const kind = type === 'qemu' ? 'qmshutdown' : 'vzshutdown'
  return async (task) => {
    const waiting = [...world.store.of('tasks').values()].filter(
      (other) =>
        other.status === undefined &&
        other.type === kind &&
        other.id === String(vmid) &&
        other.node === node &&
        (other.user === user || other.user.startsWith(`${user}!`) || call.has(`/nodes/${node}`, 'Sys.Modify')),
    )
    for (const {upid} of waiting) {
      world.tasks.stop(upid)
      await world.tasks.ended(upid)
    }

    if (waiting.length > 0) task.log(`overruled ${kind} tasks: ${waiting.map(({upid}) => upid).join(', ')}`)
  }
}
