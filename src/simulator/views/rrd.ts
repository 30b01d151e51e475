import {dictionary} from '../../domain/dictionary.js'
import {isAtLeast} from '../../schema/release.js'
import type {Json} from '../kernel/pve-error.js'
import type {GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {guestLimits, guestUsage} from './guest-figures.js'
import {PRESSURES} from './guest-status.js'

/** Seconds between two points, and number of points, for each time frame (docs/proxmox/stale-views.md, "History"). */
const FRAMES_9 = dictionary<readonly [number, number]>({
  hour: [60, 60],
  day: [60, 1440],
  week: [1800, 336],
  month: [1800, 1440],
  year: [21_600, 1440],
  decade: [604_800, 570],
})
const FRAMES_8 = dictionary<readonly [number, number]>({
  hour: [60, 70],
  day: [1800, 70],
  week: [10_800, 70],
  month: [43_200, 70],
  year: [604_800, 70],
})

/**
 * Simulates a round-robin database, with one point per step up to now. If nothing was measured (`values` returns undefined), the
 * point only has its time.
 * @param values the measured values at an epoch second
 */
export function rrdPoints(
  world: World,
  timeframe: string,
  values: (time: number) => Readonly<Record<string, number>> | undefined,
): Json[] {
  const [step, count] = (isAtLeast(world.release, '9.2') ? FRAMES_9 : FRAMES_8)[timeframe] ?? [60, 70]
  const last = Math.floor(world.clock.now() / step) * step
  return Array.from({length: count}, (_, index) => {
    const time = last - (count - 1 - index) * step
    return {time, ...values(time)}
  })
}

/**
 * Resource usage of a guest since its start. Earlier points, and those of a missing guest, only have their time. Every node
 * stores the values of all guests.
 */
export function guestPoints(world: World, timeframe: string, guest: GuestRecord | undefined): Json[] {
  return rrdPoints(world, timeframe, (time) => {
    if (!guest?.run || time * 1000 < guest.run.startedAt) return undefined

    const {sockets, cores} = world.node(guest.node)
    const {maxcpu, maxmem, maxdisk} = guestLimits(guest)
    const {cpu, mem, disk} = guestUsage(guest, time * 1000)
    return {
      maxcpu: maxcpu || sockets * cores,
      cpu,
      maxmem,
      mem,
      maxdisk,
      disk,
      netin: 64,
      netout: 16,
      diskread: 0,
      diskwrite: 128,
      ...(isAtLeast(world.release, '9.2') && {
        ...(guest.type === 'qemu' && {memhost: Math.floor(mem * 1.1)}),
        ...Object.fromEntries(PRESSURES.map((name) => [name, 0])),
      }),
    }
  })
}
