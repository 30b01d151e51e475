import {isInFuture} from '../../domain/time/clock.js'
import type {Autopilot} from '../autopilot.js'

/** The last request that a user's script sent to a push URL. */
export interface Report {
  readonly agoMs: number
  readonly isGood: boolean
}

/** Records the requests that users' scripts send to the URLs of `push` health checks. */
export class PushReports {
  constructor(private readonly autopilot: Autopilot) {}

  add(service: string, isGood: boolean): void {
    const {state, timing} = this.autopilot
    state.transaction(() => {
      state.setLastTime(`report ${service}`, timing.now())
      state.setLastTime(`good report ${service}`, isGood ? timing.now() : 0)
    })
  }

  /**
   * Returns the last report for a service. If there is none, or its timestamp is in the future, the waiting time starts
   * now.
   */
  last(service: string): Report {
    const {state, timing} = this.autopilot
    const now = timing.now()
    const at = state.lastTime(`report ${service}`)
    const isGood = state.lastTime(`good report ${service}`) !== 0
    if (at === undefined || isInFuture(at, now)) this.add(service, isGood)
    return {agoMs: Math.max(0, now - (at ?? now)), isGood}
  }
}
