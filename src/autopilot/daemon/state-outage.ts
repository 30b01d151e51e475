import type {Autopilot} from '../autopilot.js'
import {stateAlert} from '../channels/alert.js'
import {Outbox} from '../channels/outbox.js'

/** Brings a daemon whose state is in memory back to the database file, and sends one alert per outage. */
export class StateOutage {
  #isNoticed = false
  #noticedAt = Number.NEGATIVE_INFINITY
  /** The cause of an outage whose alert has not been sent yet. */
  #unreported: string | undefined

  /** @param log writes a line to the system log */
  constructor(
    private readonly autopilot: Autopilot,
    private readonly log: (text: string) => void,
  ) {}

  /** Call this regularly. It does nothing while the database file works. */
  async check(): Promise<void> {
    const {settings, state, timing} = this.autopilot
    if (state.isTemporary) {
      // A disk that is nearly full fails again and again. Failures within the cooldown count as one outage.
      if (!this.#isNoticed && Math.abs(timing.now() - this.#noticedAt) >= settings.cooldownMs) {
        this.#isNoticed = true
        this.#noticedAt = timing.now()
        this.#unreported = state.outage
      }

      state.reconnect()
      if (state.outage === undefined) {
        this.#isNoticed = false
        this.log('the state database works again')
      }
    }

    if (this.#unreported === undefined) return
    const impact = state.isTemporary
      ? 'Backups and checks continue, but updates wait and old backups are kept'
      : 'The state database works again'
    const text = `${this.#unreported}. ${impact}. Check the free space and permissions of its folder`
    const isSent = await this.autopilot.part(Outbox).sendUnrecorded(stateAlert(text))
    if (isSent) this.#unreported = undefined
  }
}
