import {clockOf, type ZonedTime, localZone} from '../../domain/time/zone.js'
import type {Runtime} from '../process/runtime.js'

/** Returns the current date and time in this machine's time zone. */
export function localClock(runtime: Pick<Runtime, 'now'>): ZonedTime {
  return clockOf(localZone())(runtime.now() / 1000)
}
