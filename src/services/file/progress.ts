import {formatSize} from '../../domain/text/size.js'
import type {Clock} from '../../domain/time/clock.js'
import type {ApplyOptions} from '../operation/plan.js'

/** Minimum time between two progress reports, in ms. */
const REPORT_MS = 100

/** Returns a function that takes the number of bytes transferred so far, and reports it with the rate as a step. */
export function transferProgress(
  text: string,
  sizeBytes: number,
  {onStep}: ApplyOptions,
  clock: Clock,
): (bytes: number) => void {
  const started = clock.now()
  let reported = 0
  return (bytes) => {
    const now = clock.now()
    if (onStep === undefined || (now - reported < REPORT_MS && bytes < sizeBytes)) return

    reported = now
    const rate = now > started ? `, ${formatSize(Math.round((bytes / (now - started)) * 1000))}/s` : ''
    onStep({
      text,
      detail: `${formatSize(bytes)} of ${formatSize(sizeBytes)}${rate}`,
      fraction: bytes / sizeBytes,
    })
  }
}
