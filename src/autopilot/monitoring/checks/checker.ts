import {NodeLimit} from '../../../services/operation/node-limit.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {HealthCheckContext, Report} from '../../core/drivers/check.js'
import type {CheckOutcome} from '../../core/settings/check-outcome.js'
import type {HealthCheck} from '../../core/settings/health-check.js'
import type {GuestCheck} from './guest.js'
import {probe} from './probe.js'
import {PushReports} from './reports.js'

const MAX_PROGRAMS = 16

interface ProbeOptions extends Pick<HealthCheckContext, 'crashWatch' | 'onCertificate'> {
  /** True to use an open SSH connection. By default, a check logs in, so that it also notices a broken login. */
  readonly sharesLogin?: boolean | undefined
}

/** Runs health checks, and limits how many external programs they start at the same time. */
export class Checker {
  private readonly limit = new NodeLimit(MAX_PROGRAMS)

  constructor(private readonly autopilot: Autopilot) {}

  /** Runs a health check. Never throws. */
  probe(check: HealthCheck, {crashWatch, onCertificate, sharesLogin}: ProbeOptions = {}): Promise<CheckOutcome> {
    const {autopilot} = this
    const programs = sharesLogin ? autopilot.programs : autopilot.programs.withNewLogins()
    const kind = autopilot.checkKind(check)
    const lastReport = (service: string): Report => autopilot.part(PushReports).last(service)
    const askHypervisor = (guest: HealthCheck, signal: AbortSignal): Promise<CheckOutcome> =>
      (guest as GuestCheck & HealthCheck).findProblem(autopilot, signal)
    const run = (): Promise<CheckOutcome> =>
      probe(kind, check, programs, lastReport, {askHypervisor, crashWatch, onCertificate})
    return kind.usesPrograms === true ? this.limit.run('programs', run) : run()
  }
}
