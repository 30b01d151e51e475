import type {Autopilot} from '../../../core/autopilot.js'
import {pushServices} from '../../../monitoring/checks/push.js'
import {PushReports} from '../../../monitoring/checks/reports.js'
import {isSame, type Credentials} from './scopes.js'

type PushRequest = Readonly<Record<'message' | 'result' | 'status', string | undefined>>

/**
 * The URLs at which users' scripts check in for `push` health checks. The secret in each URL grants no other access.
 */
export class PushAddresses {
  constructor(
    private readonly autopilot: Autopilot,
    private readonly credentials: Pick<Credentials, 'pushSecret'>,
  ) {}

  /**
   * Returns the URL path at which a script checks in for a service. Returns undefined if the service has no `push`
   * health check.
   */
  pathOf(service: string): string | undefined {
    const hasCheck = pushServices(this.autopilot.settings).includes(service)
    return hasCheck ? `/push/${this.credentials.pushSecret(service)}` : undefined
  }

  /** Returns the service whose push URL has this secret. */
  serviceOf(secret: string): string | undefined {
    return pushServices(this.autopilot.settings).find((name) => isSame(secret, this.credentials.pushSecret(name)))
  }

  /**
   * Records a script's check-in for a `push` health check. Returns false if the result is invalid.
   * @param result the end of the path, as in Healthchecks: `fail`, an exit code, or `start` and `log`, which say nothing
   * @param status the query parameter of Uptime Kuma, where every value but `up` is a failure
   */
  report(service: string, {message, result, status = 'up'}: PushRequest): boolean {
    if (result === 'start' || result === 'log') return true
    if (result !== undefined && !/^(?:fail|\d{1,10})$/.test(result)) return false

    const exitCode = result === undefined || result === 'fail' ? undefined : Number(result)
    const isGood = result !== 'fail' && (exitCode ?? 0) === 0 && status === 'up'
    this.autopilot.part(PushReports).add(service, {isGood, exitCode, message})
    return true
  }
}
