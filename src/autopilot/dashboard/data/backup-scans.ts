import type {Autopilot} from '../../autopilot.js'
import {refreshTargets} from '../../jobs/scrub.js'
import {primaryTargets} from '../../settings/target.js'

const MIN_INTERVAL_MS = 60_000
/**
 * How long a request waits for a scan of the backup destination, in ms. After that, it uses the results of the previous
 * scan.
 */
const MAX_WAIT_MS = 2000

/** Scans the primary destination for API clients and Prometheus, at most once a minute. */
export class BackupScans {
  #last: {readonly at: number; readonly scan: Promise<void>} | undefined

  constructor(
    private readonly autopilot: Autopilot,
    private readonly onError: (error: Error) => void,
  ) {}

  async refresh(): Promise<void> {
    const {settings, timing} = this.autopilot
    const now = timing.now()
    if (this.#last === undefined || now - this.#last.at >= MIN_INTERVAL_MS) {
      const scan = refreshTargets(this.autopilot.fresh(), primaryTargets(settings), 0).catch(this.onError)
      this.#last = {at: now, scan}
    }

    let timer: NodeJS.Timeout | undefined
    await Promise.race([this.#last.scan, new Promise((resolve) => (timer = setTimeout(resolve, MAX_WAIT_MS)))])
    clearTimeout(timer)
  }
}
