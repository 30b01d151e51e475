import {parsePropertyString} from '../../domain/text/property-string.js'
import {withConfigLock} from '../guest/config-lock.js'
import {checkLock, guestOn, isTemplate, loadGuest} from '../guest/guests.js'
import {awaitStop, hasBridge, newRun, shutdownSeconds, type StopOptions} from '../guest/power.js'
import {die} from '../kernel/pve-error.js'
import type {GuestRecord} from '../kernel/state.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {findVolume, storageOnNode} from '../storage/volumes.js'
import {hasEntryPoint} from '../system/boot.js'
import {writeInodeTables} from './inode-tables.js'
import {mountPoints} from './mount-points.js'
import {startupError} from './oci.js'
import {takePending} from './update.js'

const ENTRY_POINT_SECONDS = 2
const START_SECONDS = 1
const STOP_SECONDS = 1

/** Starts a container, like the task `vzstart`. */
export async function startContainer(
  world: World,
  node: string,
  vmid: number,
  task: Task,
  {skiplock = false}: {readonly skiplock?: boolean | undefined} = {},
): Promise<void> {
  await withConfigLock(world, {type: 'lxc', node, vmid}, {task}, async () => {
    const guest = loadGuest(world, 'lxc', node, vmid)
    if (isTemplate(guest)) die("you can't start a CT if it's a template")
    if (!skiplock && guest.config['lock'] !== 'mounted') checkLock(guest)
    if (guest.run) die(`CT ${vmid} already running`)

    await boot(world, guest, task)
  })
}

/** Starts a container with its pending changes. The caller holds the lock. */
async function boot(world: World, guest: GuestRecord, task: Task): Promise<void> {
  const {node, vmid} = guest
  const next = takePending(world, guest)
  world.store.of('guests').put(vmid, next)
  checkQuotas(next)
  checkVolumes(world, next)
  checkBridges(world, next, task)
  checkHostManaged(next)
  checkInit(next, task)
  await task.sleep(START_SECONDS)
  const current = loadGuest(world, 'lxc', node, vmid)
  writeInodeTables(world, current)
  if (startupError(current.config) !== undefined) die(`unable to get PID for CT ${vmid} (not running?)`)

  world.store.of('guests').update(vmid, {
    run: newRun(world, current),
  })
  if (hasEntryPoint(current)) exitIfBroken(world, vmid)
}

/** The entry point of a container exits soon if its disk has a boot fault, and the container stops with it. */
function exitIfBroken(world: World, vmid: number): void {
  const guests = world.store.of('guests')
  const run = guests.get(vmid)?.run
  if (run?.bootFault === undefined) return

  world.clock.after(ENTRY_POINT_SECONDS, () => {
    if (guests.get(vmid)?.run?.startedAt === run.startedAt) guests.update(vmid, {run: undefined})
  })
}

function checkInit({behaviour, vmid}: GuestRecord, task: Task): void {
  if (behaviour?.system?.bootFault !== 'init-missing') return

  task.log('sync_wait: 34 An error occurred in another process (expected sequence number 7)')
  task.log(`__lxc_start: 2119 Failed to spawn container "${vmid}"`)
  die(`startup for container '${vmid}' failed`)
}

/** The node cannot use SLAAC for an interface that it manages. The wording of the error is not recorded. */
function checkHostManaged({config}: GuestRecord): void {
  for (const key of Object.keys(config).filter((name) => /^net\d+$/.test(name))) {
    const nic = parsePropertyString(String(config[key]))
    if (nic.get('host-managed') === '1' && nic.get('ip6') === 'auto') {
      die(`${key}: SLAAC is not supported with a host-managed network configuration`)
    }
  }
}

function checkQuotas({config}: GuestRecord): void {
  if (Number(config['unprivileged'] ?? 0) !== 1) return

  for (const [, {rest}] of mountPoints(config)) {
    if (rest.get('quota') === '1') die('Quotas are not supported by unprivileged containers.')
  }
}

function checkVolumes(world: World, {config, node}: GuestRecord): void {
  for (const [, {type, volume}] of mountPoints(config)) {
    if (type !== 'volume') continue

    storageOnNode(world, volume.split(':', 1)[0]!, node)
    if (!findVolume(world, volume, node)) die(`volume '${volume}' does not exist`)
  }
}

/** Checks that the node has the bridges of all network interfaces, before the container is started. */
function checkBridges(world: World, {config, node, vmid}: GuestRecord, task: Task): void {
  for (const [key, value] of Object.entries(config)) {
    const bridge = /^net\d+$/.test(key) ? parsePropertyString(String(value)).get('bridge') : undefined
    if (bridge === undefined || hasBridge(world, node, bridge)) continue

    task.log(`bridge '${bridge}' does not exist`)
    task.log('run_buffer: 571 Script exited with status 2')
    task.log(`lxc_create_network_priv: 3466 Success - Failed to create network device`)
    task.log('lxc_spawn: 1852 Failed to create the network')
    task.log(`__lxc_start: 2119 Failed to spawn container "${vmid}"`)
    die(`startup for container '${vmid}' failed`)
  }
}

/** Stops a container or shuts it down. */
export async function stopContainer(
  world: World,
  node: string,
  vmid: number,
  task: Task,
  options: StopOptions = {},
): Promise<void> {
  await withConfigLock(world, {type: 'lxc', node, vmid}, {task}, async () => {
    const guest = loadGuest(world, 'lxc', node, vmid)
    if (!options.skiplock && guest.config['lock'] !== 'mounted') checkLock(guest)

    await halt(world, guest, task, options)
  })
}

/** Stops a container or shuts it down. The caller holds the lock, or needs none. */
export async function halt(
  world: World,
  {node, vmid, config, behaviour, run}: GuestRecord,
  task: Task,
  {shutdown = false, force = false, timeout}: StopOptions = {},
): Promise<void> {
  const isStopped = (): boolean => guestOn(world, 'lxc', node, vmid)?.run === undefined
  if (isStopped()) return
  if (shutdown) {
    const patience = shutdownSeconds({config}, timeout)
    const needs = run?.isBootStuck ? undefined : behaviour?.shutdownSeconds
    if (needs !== undefined && needs <= patience) {
      await task.sleep(needs)
    } else if (!(await awaitStop(task, patience, isStopped)) && !force) {
      task.log(`command 'lxc-stop -n ${vmid} --nokill --timeout ${patience}' failed: exit code 1`)
      die('container did not stop')
    }
  } else {
    await task.sleep(STOP_SECONDS)
  }

  if (isStopped()) return

  const stopped = world.store.of('guests').update(vmid, {run: undefined})
  // `lxc-pve-poststop-hook` applies pending changes
  if (world.isQuorate(node)) world.store.of('guests').put(vmid, takePending(world, stopped))
}

/** Shuts a container down, or stops it after the time limit, and starts it again. */
export async function rebootContainer(
  world: World,
  node: string,
  vmid: number,
  task: Task,
  timeout: number | undefined,
): Promise<void> {
  await withConfigLock(world, {type: 'lxc', node, vmid}, {task}, async () => {
    const guest = loadGuest(world, 'lxc', node, vmid)
    checkLock(guest)
    await halt(world, guest, task, {shutdown: true, force: true, timeout})
    await boot(world, loadGuest(world, 'lxc', node, vmid), task)
  })
}
