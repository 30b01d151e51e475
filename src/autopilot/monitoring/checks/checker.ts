import {NodeLimit} from '../../../services/operation/node-limit.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {CheckProblem, HealthCheckContext, Report} from '../../core/drivers/check.js'
import type {HealthCheck} from '../../core/settings/health-check.js'
import type {GuestCheck} from './guest.js'
import {probe} from './probe.js'
import {PushReports} from './reports.js'

const MAX_PROGRAMS = 16

/** Runs health checks, and limits how many external programs they start at the same time. */
export class Checker {
  private readonly limit = new NodeLimit(MAX_PROGRAMS)

  constructor(private readonly autopilot: Autopilot) {}

  /** Runs a health check. Returns the problem that it found, or undefined if the check passed. */
  probe(check: HealthCheck, onCertificate?: HealthCheckContext['onCertificate']): Promise<CheckProblem> {
    const {autopilot} = this
    const kind = autopilot.checkKind(check)
    const lastReport = (service: string): Report => autopilot.part(PushReports).last(service)
    const askHypervisor = (guest: HealthCheck, signal: AbortSignal): Promise<CheckProblem> =>
      (guest as GuestCheck & HealthCheck).findProblem(autopilot, signal)
    const run = (): Promise<CheckProblem> =>
      probe(kind, check, autopilot.programs, lastReport, {askHypervisor, onCertificate})
    return kind.usesPrograms === true ? this.limit.run('programs', run) : run()
  }
}
