import {auditIfDue} from '../../../backup/audit/run.js'
import {refreshTargets} from '../../../backup/verify.js'
import type {Autopilot} from '../../../core/autopilot.js'
import {primaryTargets} from '../../../core/settings/target.js'

const MIN_INTERVAL_MS = 60_000

/** Scans the primary destination when a page, the API or the metrics are requested, at most once a minute. */
export class BackupScans {
  private startedAt = Number.NEGATIVE_INFINITY
  private running: Promise<void> | undefined

  constructor(
    private readonly autopilot: Autopilot,
    private readonly onError: (error: Error) => void,
    private readonly list = () => refreshTargets(autopilot.fresh(), primaryTargets(autopilot.settings), 0),
  ) {}

  /**
   * Lists the backups at the primary destination, unless that was done recently. Waits at most `maxWaitMs` for the
   * listing to finish.
   */
  async refresh(maxWaitMs: number): Promise<void> {
    const {timing} = this.autopilot
    const age = (): number => Math.abs(timing.now() - this.startedAt)
    if (this.running === undefined && age() >= MIN_INTERVAL_MS) {
      this.startedAt = timing.now()
      this.running = this.list()
        .then(() => auditIfDue(this.autopilot))
        .catch(this.onError)
        .finally(() => (this.running = undefined))
    }

    let timer: NodeJS.Timeout | undefined
    const timeout = new Promise((resolve) => (timer = setTimeout(resolve, Math.max(0, maxWaitMs - age()))))
    await Promise.race([this.running, timeout])
    clearTimeout(timer)
  }

  /** Waits for the scan that is in progress, if there is one. */
  async ended(): Promise<void> {
    await this.running
  }
}
