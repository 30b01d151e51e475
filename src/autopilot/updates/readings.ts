/** Reads how a service is doing before and after an update or a rollback. */

import type {Autopilot} from '../core/autopilot.js'
import type {HealthCheck} from '../core/settings/health-check.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isApplicationCheck, startTimeoutOf, type Baseline, type Updater} from '../core/settings/update.js'
import {awaitHealth, watchHealth, type Reading} from '../monitoring/await-health.js'
import {Checker} from '../monitoring/checks/checker.js'
import {Monitor, type Checked} from '../monitoring/monitor.js'

const REQUIRED_SUCCESSES = 3

/** How a service was doing before an update. */
interface Before {
  readonly baseline?: Baseline | undefined
  /** The redirects to another host that are skipped, while any other is a problem. Default: skip all. */
  readonly redirects?: readonly string[] | undefined
}

export class ServiceReadings {
  constructor(
    private readonly autopilot: Autopilot,
    private readonly service: ServiceSettings,
    private readonly updater: Updater,
    private readonly signal: AbortSignal,
  ) {}

  /** Checks a service before its update. It waits only for containers that are still starting. */
  async beforeUpdate(): Promise<Checked> {
    let redirects: readonly string[] = []
    const read = async (): Promise<Reading> => {
      const reading = await this.read(undefined)
      redirects = reading.redirects
      return {...reading, isFinal: reading.isStarting !== true}
    }

    return {problem: await awaitHealth(read, this.waiting), redirects}
  }

  /** Waits until a changed service passes several checks in a row. Returns its last problem if it does not in time. */
  awaitStart(before: Before): Promise<string | undefined> {
    return awaitHealth(() => this.readAfter(before), {...this.waiting, successes: REQUIRED_SUCCESSES})
  }

  /** Returns the first problem of a started service within `watchMs`. */
  watch(before: Before, watchMs: number): Promise<string | undefined> {
    return watchHealth(() => this.readAfter(before), {...this.waiting, watchMs})
  }

  /** The service's health checks, including the built-in ones. */
  get checks(): readonly HealthCheck[] {
    return this.monitored?.checks ?? []
  }

  /** Returns the checks that are not redirected to another host, and the reasons of those that are. */
  async withoutRedirected(): Promise<{readonly checks: HealthCheck[]; readonly redirects: string[]}> {
    const checks: HealthCheck[] = []
    const redirects: string[] = []
    for (const check of this.checks) {
      const problem = check.type === 'http' ? await this.autopilot.part(Checker).probe(check) : undefined
      if (problem?.kind === 'redirected') redirects.push(problem.reason)
      else checks.push(check)
    }

    return {checks, redirects}
  }

  /** True if none of the checks tests the application itself, so that it may run without working. */
  async lacksHealthCheck(checks: readonly HealthCheck[]): Promise<boolean> {
    return this.updater.lacksHealthCheck?.(checks) ?? !checks.some((check) => isApplicationCheck(check))
  }

  private get waiting() {
    return {clock: this.autopilot.timing, signal: this.signal, timeoutMs: startTimeoutOf(this.service)}
  }

  private get monitored() {
    return this.autopilot.settings.monitoring.services.find(({name}) => name === this.service.name)
  }

  private async readAfter({baseline = {running: []}, redirects: known}: Before): Promise<Reading> {
    const {problem, redirects, ...rest} = await this.read(baseline)
    return {...rest, problem: problem ?? redirects.find((redirect) => known?.includes(redirect) === false)}
  }

  private async read(baseline: Baseline | undefined): Promise<Checked & Reading & {readonly isStarting?: boolean}> {
    const {monitored, updater} = this
    const probed = await updater.probe(baseline)
    const timeoutMs = updater.startTimeoutMs
    if (probed.isErr()) {
      const {isFinal, isStarting = false, kind, message, isDoubtful = kind !== 'check-failed'} = probed.error
      const limit = {timeoutMs: updater.probeTimeoutMs ?? timeoutMs}
      return {problem: message, redirects: [], isDoubtful, isFinal, isStarting, ...limit}
    }

    if (monitored === undefined) return {redirects: []}

    const checks = monitored.checks.filter(({type}) => type !== updater.replacedCheck)
    return {...(await this.autopilot.part(Monitor).checkOnce({...monitored, checks})), timeoutMs}
  }
}
