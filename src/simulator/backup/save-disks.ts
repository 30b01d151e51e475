import {randomUUID} from 'node:crypto'
import {MIB} from '../../domain/units.js'
import {isTemplate, withOptions} from '../guest/guests.js'
import {newRun} from '../guest/power.js'
import type {GuestRecord} from '../kernel/state.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {setRun} from '../qemu/power.js'
import {qmpStatus} from '../views/guest-status.js'
import type {JobOptions} from './job-options.js'

/** Speeds in bytes per second. Holes are only skipped; data is read, compressed and written. */
const HOLE_SPEED = 1024 * MIB
const DATA_SPEED = 150 * MIB

export interface Backup {
  readonly world: World
  readonly task: Task
  readonly options: JobOptions
  readonly vmid: number
}

export interface Disk {
  readonly key: string
  /** In bytes. */
  readonly size: number
  readonly data: number
  readonly stamp?: string
}

/** Restarts a guest that was running before the backup, and stops a VM that was only started for it. */
export function restoreRun(world: World, before: GuestRecord): void {
  const guest = world.store.of('guests').get(before.vmid)
  if (!guest) return
  if (before.run && !guest.run) {
    startRun(world, guest)
  } else if (!before.run && guest.run?.paused === 'prelaunch') {
    world.store.of('guests').update(guest.vmid, {run: undefined})
  }
}

function startRun(world: World, guest: GuestRecord, paused?: 'prelaunch'): void {
  const run = newRun(world, {...guest, config: withOptions(guest.config, {lock: undefined})})
  world.store.of('guests').update(guest.vmid, {run: {...run, ...(paused && {paused})}})
}

/**
 * Lets QEMU write the disks of a VM. A stopped VM is started with halted processors; if it was only stopped for the backup, they
 * run as soon as the backup has started. Templates, and VMs without disks, do not need QEMU.
 * @param before the VM as it was before the backup
 */
export async function saveDisks(backup: Backup, disks: readonly Disk[], before: GuestRecord): Promise<void> {
  const {world, task, vmid} = backup
  if (isTemplate(before) || disks.length === 0) {
    task.log(`INFO: ${disks.length === 0 ? 'backup contains no disks' : 'starting template backup'}`)
    return writeDisks(backup, disks)
  }

  const current = (): GuestRecord | undefined => world.store.of('guests').get(vmid)
  if (current()?.run) {
    await task.sleep(0.2)
  } else {
    task.log('INFO: starting kvm to execute backup task')
    await task.sleep(1)
    const guest = current()
    if (guest) startRun(world, guest, 'prelaunch')

    await task.sleep(1)
  }

  task.log(`INFO: started backup task '${randomUUID()}'`)
  if (before.run) {
    task.log('INFO: resuming VM again')
    const guest = current()
    if (guest?.run?.paused === 'prelaunch') setRun(world, guest, {paused: undefined})
  }

  await writeDisks(backup, disks)
  if (before.run) return

  const state = current()?.run
  if (state && state.paused !== 'prelaunch') {
    task.log(`INFO: kvm status changed after backup ('${qmpStatus(state)}') - keep VM running`)
    return
  }

  task.log('INFO: stopping kvm after backup task')
  restoreRun(world, before)
  await task.sleep(1)
}

async function writeDisks({task, options}: Backup, disks: readonly Disk[]): Promise<void> {
  const total = disks.reduce((sum, {size}) => sum + size, 0)
  const data = disks.reduce((sum, disk) => sum + disk.data, 0)
  const limit = Number(options['bwlimit'] ?? 0) * 1024
  const work = (total - data) / HOLE_SPEED + data / DATA_SPEED
  const seconds = Math.max(work, limit > 0 ? total / limit : 0)
  const steps = Math.max(1, Math.ceil(seconds / 3))
  for (let step = 1; step <= steps; step++) {
    // a bandwidth limit slows backups down at any speed of the clock, so that tests can find one that is still running
    await (limit > 0 && seconds > work ? task.patience(seconds / steps) : task.sleep(seconds / steps))
    const share = step / steps
    const rate = total / Math.max(1, seconds)
    task.log(
      `INFO: ${String(Math.floor(share * 100)).padStart(3)}% (${bytes(total * share)} of ${bytes(total)}) in ${elapsed(seconds * share)}, read: ${bytes(rate)}/s, write: ${bytes(data / Math.max(1, seconds))}/s`,
    )
  }

  for (const line of transferLines(total, data, seconds)) task.log(line)
}

/** What vzdump logs after it has read a VM's disks of `total` bytes, of which `data` are not zero. */
export function transferLines(total: number, data: number, seconds: number): string[] {
  const zero = total - data
  const sparse = `INFO: backup is sparse: ${bytes(zero, 2)} (${Math.floor((zero / total) * 100)}%) total zero data`
  const whole = Math.floor(seconds)
  const duration = whole === 0 ? '<1 seconds' : `${whole} seconds (${bytes(total / whole)}/s)`
  const transferred = `INFO: transferred ${bytes(total, 2)} in ${duration}`
  return zero > 0 ? [sparse, transferred] : [transferred]
}

/** Takes the time that tar needs for `data` bytes of a container. */
export async function saveFiles({task, options}: Backup, data: number): Promise<void> {
  const seconds = tarSeconds(options, data)
  await (seconds > data / DATA_SPEED ? task.patience(seconds) : task.sleep(seconds))
}

/** What tar logs after it has written all `data` bytes. */
export function totalsLine({options}: Pick<Backup, 'options'>, data: number): string {
  const rate = data / Math.max(0.1, tarSeconds(options, data))
  return `INFO: Total bytes written: ${data} (${(data / MIB).toFixed(1)}MiB, ${(rate / MIB).toFixed(0)}MiB/s)`
}

function tarSeconds(options: JobOptions, data: number): number {
  const limit = Number(options['bwlimit'] ?? 0) * 1024
  return Math.max(data / DATA_SPEED, limit > 0 ? data / limit : 0)
}

function bytes(value: number, digits = 1): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  let unit = 0
  let rest = value
  while (rest >= 1024 && unit < units.length - 1) {
    rest /= 1024
    unit++
  }

  return `${unit === 0 ? Math.floor(rest) : rest.toFixed(digits)} ${units[unit]}`
}

function elapsed(seconds: number): string {
  const whole = Math.floor(seconds)
  return whole < 60 ? `${whole}s` : `${Math.floor(whole / 60)}m ${whole % 60}s`
}
