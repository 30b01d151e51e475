import {parseSize} from '../../../domain/text/size.js'
import type {WaitOptions} from '../../../services/operation/wait-options.js'
import type {Autopilot} from '../../core/autopilot.js'
import {startMeter, type Meter} from '../../core/programs/progress.js'

const TIMEOUT_MS = 12 * 3_600_000
/** Matches the progress lines that vzdump and qmrestore print for virtual machines. Containers have none. */
const BACKED_UP = /^INFO:\s+\d+% \(([\d.]+ \w+) of ([\d.]+ \w+)\)/
const RESTORED = /^progress ([1-9]\d*)% \(read (\d+) bytes/

/**
 * Returns the options for waiting on a Proxmox backup or restore task. The time limit starts now.
 * @param onTask called with each task as soon as it has started
 */
export function taskOptions({installation}: Autopilot, onTask?: (upid: string) => void): WaitOptions {
  const options = installation.waitOptions(TIMEOUT_MS)
  let meter: Meter | undefined
  return {
    ...options,
    onTask(upid) {
      options.onTask?.(upid)
      if (upid !== undefined) onTask?.(upid)

      meter?.end()
      meter = undefined
    },
    onLog(lines) {
      const sizes = lines.map((line) => sizesInLog(line)).findLast((found) => found !== undefined)
      if (sizes === undefined) return

      meter ??= startMeter()
      meter.set(...sizes)
    },
  }
}

/** Returns the processed and the total bytes in a line of a task log; undefined if it has none. */
export function sizesInLog(line: string): [bytes: number, totalBytes: number | undefined] | undefined {
  const [, percent, restored] = RESTORED.exec(line) ?? []
  if (restored !== undefined) return [Number(restored), Math.round((Number(restored) * 100) / Number(percent))]

  const [, saved, total = ''] = BACKED_UP.exec(line) ?? []
  return saved === undefined ? undefined : [parseSize(saved).unwrapOr(0), parseSize(total).unwrapOr(undefined)]
}
