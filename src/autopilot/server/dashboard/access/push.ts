import type {Autopilot} from '../../../core/autopilot.js'
import {pushServices} from '../../../monitoring/checks/push.js'
import {PushReports} from '../../../monitoring/checks/reports.js'
import {isSame, type Credentials} from './scopes.js'

/**
 * The URLs at which users' scripts check in for `push` health checks. The secret in each URL grants no other access.
 */
export class PushAddresses {
  constructor(
    private readonly autopilot: Autopilot,
    private readonly credentials: Credentials,
  ) {}

  /**
   * Returns the URL path at which a script checks in for a service. Returns undefined if the service has no `push`
   * health check.
   */
  pathOf(service: string): string | undefined {
    const hasCheck = pushServices(this.autopilot.settings).includes(service)
    return hasCheck ? `/push/${this.credentials.pushSecret(service)}` : undefined
  }

  /**
   * Records a script's check-in for a `push` health check. Returns false if the secret or the result is invalid.
   * @param result the end of the path, as in Healthchecks: `fail` or an exit code
   * @param status the query parameter of Uptime Kuma, where every value but `up` is a failure
   */
  report(secret: string, result = '0', status = 'up'): boolean {
    if (!/^(?:fail|\d+)$/.test(result)) return false

    const isGood = Number(result) === 0 && status === 'up'
    const service = pushServices(this.autopilot.settings).find((name) =>
      isSame(secret, this.credentials.pushSecret(name)),
    )
    if (service !== undefined) this.autopilot.part(PushReports).add(service, isGood)
    return service !== undefined
  }
}
