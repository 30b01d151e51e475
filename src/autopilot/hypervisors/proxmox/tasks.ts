import type {WaitOptions} from '../../../services/operation/wait-options.js'
import type {Autopilot} from '../../autopilot.js'

const TIMEOUT_MS = 12 * 3_600_000

/**
 * Returns how to wait for a backup or restore on a node. The time limit starts now.
 * @param onTask called with each task as soon as it has started
 */
export function taskOptions({installation}: Autopilot, onTask?: (upid: string) => void): WaitOptions {
  const options = installation.waitOptions(TIMEOUT_MS)
  return {
    ...options,
    onTask(upid) {
      options.onTask?.(upid)
      if (upid !== undefined) onTask?.(upid)
    },
  }
}
