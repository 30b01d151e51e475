import type {Autopilot} from '../../autopilot.js'
import {refreshTargets} from '../../jobs/scrub.js'
import {primaryTargets} from '../../settings/target.js'

const FRESH_MS = 60_000
/** Maximum time that a page waits for the storages. Backups that were not seen by then are shown as unknown. */
const MAX_WAIT_MS = 2000

/** Updates the data about stored backups, at most once a minute, and only when a page is requested. */
export class BackupScans {
  #last: {readonly at: number; readonly scan: Promise<void>} | undefined

  constructor(
    private readonly autopilot: Autopilot,
    private readonly onError: (error: Error) => void,
  ) {}

  async refresh(): Promise<void> {
    const {settings, timing} = this.autopilot
    const now = timing.now()
    if (this.#last === undefined || now - this.#last.at >= FRESH_MS) {
      const scan = refreshTargets(this.autopilot.anew(), primaryTargets(settings), 0).catch(this.onError)
      this.#last = {at: now, scan}
    }

    let timer: NodeJS.Timeout | undefined
    await Promise.race([this.#last.scan, new Promise((resolve) => (timer = setTimeout(resolve, MAX_WAIT_MS)))])
    clearTimeout(timer)
  }
}
