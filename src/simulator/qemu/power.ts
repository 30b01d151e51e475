import {withConfigLock} from '../guest/config-lock.js'
import {checkLock, isTemplate, withOptions} from '../guest/guests.js'
import {awaitStop, hasBridge, newRun, shutdownSeconds, type StopOptions} from '../guest/power.js'
import {die, errorText, PveError} from '../kernel/pve-error.js'
import type {GuestRecord} from '../kernel/state.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {splitVolid} from '../storage/volume-name.js'
import {findVolume, storageOnNode} from '../storage/volumes.js'
import {runCloudInit} from '../system/cloud-init/run.js'
import {agentAnswers} from './agent/commands.js'
import {parseNet} from './config/network.js'
import {applyPending} from './config/pending.js'
import {missingVolume} from './disk/disks.js'
import {drivesOf} from './disk/drives.js'
import {isAgentEnabled} from './status.js'
import {findVm, loadVm, requireVm, updateVm} from './vm.js'

/** Seconds from the start of QEMU until it responds. */
const START_SECONDS = 1
const STOP_SECONDS = 1
const MAX_RESUME_SECONDS = 5
const REBOOT_GAP_SECONDS = 1
const CLEANUP_DELAY_SECONDS = 1
const CLEANUP_LOCK_SECONDS = 30

interface StartOptions {
  readonly skiplock?: boolean | undefined
  readonly timeout?: number | undefined
  /** True if the VM continues from the memory of a snapshot. */
  readonly fromMemory?: boolean
}

/** Starts a VM, like the task `qmstart`. */
export async function startVm(
  world: World,
  node: string,
  vmid: number,
  task: Task,
  {skiplock = false, fromMemory = false}: StartOptions = {},
): Promise<void> {
  await withConfigLock(world, {node, vmid}, {task}, async () => {
    const guest = loadVm(world, node, vmid)
    if (isTemplate(guest)) die("you can't start a vm if it's a template")

    const isSuspended = guest.config['lock'] === 'suspended'
    if (guest.config['lock'] === 'backup' && guest.run) {
      setRun(world, guest, {paused: undefined})
      return
    }

    if (!skiplock && !isSuspended) checkLock(guest)
    if (guest.run) die(`VM ${vmid} already running`)

    await boot(world, guest, task, fromMemory || guest.config['vmstate'] !== undefined)
  })
}

/**
 * Starts a VM whose locks the caller holds, like `vm_start_nolock`.
 * @param wakesUp true if the memory is restored, so that the guest continues without booting
 */
export async function boot(world: World, guest: GuestRecord, task: Task, wakesUp = false): Promise<void> {
  const {node, vmid} = guest
  const current = isHibernated(guest) ? guest : applyPending(world, guest)
  checkMachine(world, current)
  checkVolumes(world, current)
  if (isHibernated(current)) task.log('Resuming suspended VM')
  if (current.config['bios'] === 'ovmf' && current.config['efidisk0'] === undefined) {
    task.warn('no efidisk configured! Using temporary efivars disk.')
  }

  checkBridges(world, current, task)
  await task.sleep(START_SECONDS)
  await wakeUp(world, current, task)
  const started = loadVm(world, node, vmid)
  const config = withOptions(started.config, {
    vmstate: null,
    runningmachine: null,
    runningcpu: null,
    ...(isHibernated(started) && {lock: null}),
  })
  const {cloudInit: _remade, ...rest} = started
  world.store.of('guests').put(vmid, {
    ...rest,
    config,
    run: {
      ...newRun(world, {...rest, config}),
      ...(!wakesUp && {agent: {bootedAt: world.clock.nowMs()}}),
    },
  })
  if (!wakesUp) runCloudInit(world, loadVm(world, node, vmid))
}

async function wakeUp(world: World, guest: GuestRecord, task: Task): Promise<void> {
  const state = guest.config['vmstate']
  if (state === undefined) return

  const volume = findVolume(world, String(state), guest.node)
  await task.sleep(Math.min(MAX_RESUME_SECONDS, (volume?.used ?? 0) / 1024 ** 3))
  if (volume && isHibernated(guest)) {
    world.store.of('volumes').delete(`${volume.node ?? ''}/${volume.volid}`)
    task.log('Resumed VM, removing state')
  }
}

const isHibernated = ({config}: GuestRecord): boolean =>
  config['lock'] === 'suspended' || config['vmstate'] !== undefined

function checkMachine(world: World, {config, node}: GuestRecord): void {
  const record = world.node(node)
  const available = record.sockets * record.cores
  const maximum = Number(config['vcpus'] ?? 0) || Number(config['cores'] ?? 1) * Number(config['sockets'] ?? 1)
  if (maximum > available) die(`MAX ${available} vcpus allowed per VM on this node`)
}

/** Checks that all volumes exist, before QEMU is started. */
function checkVolumes(world: World, {config, node}: GuestRecord): void {
  for (const [, drive] of drivesOf(config)) {
    const volid = splitVolid(drive.file)
    if (!volid) continue

    const storage = storageOnNode(world, volid.storage, node)
    if (!findVolume(world, drive.file, node)) die(missingVolume(storage, drive.file))
  }
}

/** Checks the bridges of the NICs. QEMU itself starts, but connecting a NIC to a missing bridge fails. */
function checkBridges(world: World, {config, node, vmid}: GuestRecord, task: Task): void {
  for (const [key, value] of Object.entries(config)) {
    const index = /^net(\d+)$/.exec(key)?.[1]
    const bridge = index === undefined ? undefined : parseNet(String(value)).properties.get('bridge')
    if (bridge === undefined || hasBridge(world, node, bridge)) continue

    const scripts = '/usr/libexec/qemu-server/pve-bridge'
    task.log(`bridge '${bridge}' does not exist`)
    task.log(
      `kvm: -netdev type=tap,id=${key},ifname=tap${vmid}i${index},script=${scripts},downscript=${scripts}down${
        String(value).startsWith('virtio') && config['vhost'] === 1 ? ',vhost=on' : ''
      }: network script ${scripts} failed with status 512`,
    )
    die('start failed: QEMU exited with code 1')
  }
}

/** Pauses or resumes a VM. */
export function setRun(world: World, guest: GuestRecord, {paused}: {readonly paused?: true | undefined}): void {
  if (!guest.run) return

  // a process that a migration has left on its source runs again as well
  const {leaving: _left, paused: _before, ...run} = guest.run
  world.store.of('guests').update(guest.vmid, {run: {...run, ...(paused && {paused})}})
}

/** Stops a VM or shuts it down, like `qmstop` and `qmshutdown`. */
export async function stopVm(
  world: World,
  node: string,
  vmid: number,
  task: Task,
  options: StopOptions = {},
): Promise<void> {
  requireVm(world, node, vmid)
  await withConfigLock(world, {node, vmid}, {task}, () => stopLocked(world, node, vmid, task, options))
}

async function stopLocked(
  world: World,
  node: string,
  vmid: number,
  task: Task,
  {skiplock = false, shutdown = false, force = !shutdown, timeout}: StopOptions,
): Promise<void> {
  const guest = requireVm(world, node, vmid)
  if (!guest.run) return
  if (!skiplock) checkLock(guest)
  if (!shutdown) {
    await task.sleep(STOP_SECONDS)
  } else if (!(await obeys(world, guest, task, shutdownSeconds(guest, timeout)))) {
    if (!force) die('VM quit/powerdown failed - got timeout')

    task.log('VM still running - terminating now with SIGTERM')
    await task.sleep(STOP_SECONDS)
  }

  endRun(world, node, vmid)
  // a stop through the API applies pending changes (`vm_stop_cleanup`), unlike a shutdown from inside the guest
  const stopped = findVm(world, node, vmid)
  if (stopped && world.isQuorate(node)) applyPending(world, stopped)
}

/** Waits until the guest has shut down; false if it exceeds the time limit. A paused guest ignores the request. */
async function obeys(world: World, guest: GuestRecord, task: Task, seconds: number): Promise<boolean> {
  const isStuck = guest.run?.paused ?? guest.run?.isBootStuck
  const hasAgent = isAgentEnabled(guest) && agentAnswers(guest) !== undefined && !isStuck
  if (isAgentEnabled(guest) && !hasAgent) {
    task.log(`QEMU Guest Agent is not running - VM ${guest.vmid} qga command 'guest-ping' failed - got timeout`)
  }

  // Without an agent, the request is a press of the ACPI power button.
  const isDeaf = !hasAgent && Number(guest.config['acpi'] ?? 1) === 0
  const needs = isStuck || isDeaf ? undefined : guest.behaviour?.shutdownSeconds
  if (needs !== undefined && needs < seconds) {
    await task.sleep(needs)
    return true
  }

  return awaitStop(task, seconds, () => findVm(world, guest.node, guest.vmid)?.run === undefined)
}

/** Ends the process of a VM. */
export function endRun(world: World, node: string, vmid: number): void {
  const guest = findVm(world, node, vmid)
  if (guest?.run) world.store.of('guests').update(vmid, {run: undefined})
}

/**
 * Like `endRun`, followed by the node's cleanup. Since 9.2, the cleanup keeps the lock if the VM already runs again
 * (docs/proxmox/tasks.md, "File locks").
 */
export function endRunWithCleanup(world: World, node: string, vmid: number): void {
  const isRunning = () => findVm(world, node, vmid)?.run !== undefined
  if (!isRunning()) return

  endRun(world, node, vmid)
  if (Number(world.schema.version) < 9.2) return

  world.clock.after(CLEANUP_DELAY_SECONDS, () =>
    lockInBackground(world, node, vmid, async () => {
      if (isRunning()) await world.clock.sleep(CLEANUP_LOCK_SECONDS)
    }),
  )
}

/** Runs work of the node under a VM's lock. It is no task, so no client sees its failure. */
function lockInBackground(world: World, node: string, vmid: number, body: () => Promise<void>): void {
  withConfigLock(world, {node, vmid}, {}, body).catch((error: unknown) => {
    if (!(error instanceof PveError)) throw error
  })
}

/** Shuts a VM down, like `qmreboot`. The node then starts it in a task of its own. */
export async function rebootVm(
  world: World,
  node: string,
  vmid: number,
  task: Task,
  timeout: number | undefined,
): Promise<void> {
  await withConfigLock(world, {node, vmid}, {task}, async () => {
    const guest = requireVm(world, node, vmid)
    if (!guest.run) return

    checkLock(guest)
    await stopLocked(world, node, vmid, task, {shutdown: true, force: false, timeout})
    lockInBackground(world, node, vmid, async () => {
      await world.clock.sleep(REBOOT_GAP_SECONDS)
      const upid = world.tasks.start({node, type: 'qmstart', id: vmid, user: 'root@pam'}, (start) => {
        const current = loadVm(world, node, vmid)
        if (current.run) die(`VM ${vmid} already running`)
        return boot(world, current, start)
      })
      await world.tasks.ended(upid)
    })
  })
}

/** Resets a VM. */
export async function resetVm(world: World, node: string, vmid: number, task: Task, skiplock: boolean): Promise<void> {
  await withConfigLock(world, {node, vmid}, {task}, () => {
    const guest = loadVm(world, node, vmid)
    if (!skiplock) checkLock(guest)

    requireRunning(guest)
  })
}

/** @throws PveError 500 `VM 100 not running` */
export function requireRunning(guest: GuestRecord): NonNullable<GuestRecord['run']> {
  return guest.run ?? die(`VM ${guest.vmid} not running`)
}

/** Pauses a VM. */
export async function pauseVm(world: World, node: string, vmid: number, task: Task, skiplock: boolean): Promise<void> {
  await withConfigLock(world, {node, vmid}, {task}, () => {
    const guest = loadVm(world, node, vmid)
    if (!skiplock && guest.config['lock'] !== 'backup') checkLock(guest)

    requireRunning(guest)
    setRun(world, guest, {paused: true})
  })
}

/** Resumes a VM. */
export async function resumeVm(world: World, node: string, vmid: number, task: Task, skiplock: boolean): Promise<void> {
  await withConfigLock(world, {node, vmid}, {task}, () => {
    const guest = loadVm(world, node, vmid)
    if (!skiplock && guest.config['lock'] !== 'backup') checkLock(guest)

    requireRunning(guest)
    setRun(world, guest, {paused: undefined})
  })
}

/**
 * Removes the lock of an operation. Without quorum the lock stays, as on a real node.
 * @returns the error message if the lock stays
 */
export function unlock(world: World, node: string, vmid: number, lock: string): string | undefined {
  const guest = findVm(world, node, vmid)
  if (guest?.config['lock'] !== lock) return undefined

  try {
    updateVm(world, guest, {config: withOptions(guest.config, {lock: null})})
    return undefined
  } catch (error) {
    if (!errorText(error).includes('Permission denied')) throw error
    return errorText(error)
  }
}
