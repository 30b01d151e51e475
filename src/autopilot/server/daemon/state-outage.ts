import {stateProblem} from '../../core/alert.js'
import type {Autopilot} from '../../core/autopilot.js'
import {Outbox} from '../../notifications/outbox.js'

/**
 * Handles outages of the state database, during which the daemon uses a temporary one. Tries to reconnect, and
 * sends one alert per outage.
 */
export class StateOutage {
  private isNoticed = false
  private noticedAt = Number.NEGATIVE_INFINITY
  /** Why the state database became unusable. Set until the alert about it is sent. */
  private unreported: string | undefined

  /**
   * Creates the watcher for outages of the state database.
   * @param log writes a line to the daemon's log
   */
  constructor(
    private readonly autopilot: Autopilot,
    private readonly log: (text: string) => void,
  ) {}

  /**
   * If the state database has failed, tries to reopen it and reports the outage. Otherwise does nothing, so it is cheap
   * to call regularly.
   * @param isIdle false while a run is in progress, whose records and locks are in the temporary database
   */
  async check(isIdle: boolean): Promise<void> {
    const {settings, state, timing} = this.autopilot
    if (state.isTemporary) {
      // On a nearly full disk, the database keeps failing and recovering. Send at most one alert per cooldown period.
      if (!this.isNoticed && Math.abs(timing.now() - this.noticedAt) >= settings.cooldownMs) {
        this.isNoticed = true
        this.noticedAt = timing.now()
        this.unreported = state.outage
      }

      if (isIdle) state.reconnect()
      if (state.outage === undefined) {
        this.isNoticed = false
        this.log('the state database works again')
      }
    }

    if (this.unreported === undefined) return

    const impact = state.isTemporary
      ? 'Backups and checks continue, but updates are postponed and old backups are not deleted'
      : 'The state database works again'
    const text = `${this.unreported}. ${impact}. Check the free space and permissions of the state folder`
    const isSent = await this.autopilot.part(Outbox).sendUnrecorded(stateProblem(text))
    if (isSent) this.unreported = undefined
  }
}
