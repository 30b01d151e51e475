import {clockOf, type ZonedTime} from '../../domain/time/zone.js'
import type {Runtime} from '../process/runtime.js'
import {localZone} from '../../config/process/time-zone.js'

/** Returns the current date and time in this machine's time zone. */
export function localClock(runtime: Pick<Runtime, 'now'>): ZonedTime {
  return clockOf(localZone())(runtime.now() / 1000)
}
