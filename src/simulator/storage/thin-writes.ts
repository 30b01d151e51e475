import {MIB} from '../../domain/units.js'
import {volumeKey, type VolumeRecord} from '../kernel/state.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {Figures} from '../views/node-figures.js'
import {storageConfig} from './volumes.js'

/** A step writes at most this share of the free space, so that only a tight pool costs many steps. */
const STEP_SHARE = 1 / 32
const MIN_STEP_BYTES = 32 * MIB
/** The page cache holds this many seconds of writing, in at most this share of the available memory. */
const CACHE_SECONDS = 30
const CACHE_SHARE = 1 / 5
/** What a disk takes in the five seconds between a stop and its SIGKILL. */
const KILL_AFTER_BYTES = 700 * MIB
/** The tasks that were seen to be killed while they wrote out their cache. */
const KILLED_TASK = /:(?:move_volume|qmrestore|vzclone|vzrestore):/
/** The sleeps of a task do not add up to its duration exactly. */
const ROUNDING_SECONDS = 0.001

/**
 * Empties new volumes on LVM-thin, and returns a task whose next `seconds` of work write their data. The data reaches
 * the pool late, through the node's page cache, which is written out at the end and after a stop. Data that the pool
 * has no space for is lost without an error (docs/proxmox/backups.md, "Restoring to a thin pool").
 */
export function writingTo<T extends Partial<Task> & Pick<Task, 'sleep'>>(
  world: World,
  task: T,
  volumes: readonly VolumeRecord[],
  seconds: number,
): T {
  const thin = volumes.filter(({storage, used}) => used > 0 && storageConfig(world, storage).type === 'lvmthin')
  if (thin.length === 0 || seconds === 0) return task

  const records = world.store.of('volumes')
  for (const volume of thin) records.update(volumeKey(volume), {used: 0})

  const bytesPerSecond = thin.reduce((sum, {used}) => sum + used, 0) / seconds
  const freeBytes = ({node = '', storage}: VolumeRecord) =>
    new Figures(world).storage(storageConfig(world, storage), node).avail
  const dataAfter = ({used}: VolumeRecord, time: number) => Math.round(used * Math.min(1, time / seconds))
  const {maxmem, mem} = new Figures(world).node(world.node(thin[0]?.node ?? ''))
  const lagSeconds = Math.min(CACHE_SECONDS, ((maxmem - mem) * CACHE_SHARE) / bytesPerSecond)
  let passed = 0
  let flushed = 0

  const flushUntil = (time: number): void => {
    for (const volume of thin) {
      const added = Math.min(freeBytes(volume), dataAfter(volume, time) - dataAfter(volume, flushed))
      const current = records.get(volumeKey(volume))
      if (current && added > 0) records.update(volumeKey(volume), {used: current.used + added})
    }

    flushed = Math.max(flushed, time)
  }

  const sleep = async (duration: number): Promise<void> => {
    let left = duration
    do {
      const free = Math.min(...thin.map(freeBytes))
      const stepBytes = free === 0 ? Infinity : Math.max(MIN_STEP_BYTES, free * STEP_SHARE)
      const step = Math.min(left, stepBytes / bytesPerSecond)
      try {
        await task.sleep(step)
      } catch (error) {
        const isSlow = (passed - flushed) * bytesPerSecond > KILL_AFTER_BYTES
        flushUntil(passed)
        if (isSlow) await killIfFlushing(world, task.upid ?? '')

        throw error
      }

      passed += step
      left -= step
      flushUntil(passed + ROUNDING_SECONDS >= seconds ? seconds : passed - lagSeconds)
    } while (left > 0)
  }

  return {...task, sleep}
}

/** Never resolves for a task that it kills, so that the task cleans up nothing. */
async function killIfFlushing(world: World, upid: string): Promise<void> {
  // In a live restore, the running VM writes the data.
  const guest = world.store.of('guests').get(Number(world.tasks.get(upid)?.id))
  if (!KILLED_TASK.test(upid) || (guest?.type === 'qemu' && guest.run)) return

  world.tasks.kill(upid)
  await new Promise(() => {})
}
