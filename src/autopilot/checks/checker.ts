import {NodeLimit} from '../../services/operation/node-limit.js'
import type {Autopilot} from '../autopilot.js'
import type {HealthCheck} from '../settings/health-check.js'
import type {Problem} from './kind.js'
import {kindOf, probe} from './probe.js'
import {PushReports} from './reports.js'

const MAX_PROGRAMS = 16

/** Runs health checks, and limits how many external programs they start at the same time. */
export class Checker {
  private readonly limit = new NodeLimit(MAX_PROGRAMS)

  constructor(private readonly autopilot: Autopilot) {}

  /** Runs a health check. Returns the problem that it found, or undefined if the check passed. */
  probe(check: HealthCheck): Promise<Problem> {
    const run = (): Promise<Problem> =>
      probe(check, this.autopilot.programs, (service) => this.autopilot.part(PushReports).last(service), this.autopilot)
    return kindOf(check).usesPrograms === true ? this.limit.run('programs', run) : run()
  }
}
