import {NodeLimit} from '../../services/operation/node-limit.js'
import type {Autopilot} from '../autopilot.js'
import type {HealthCheck} from '../settings/health-check.js'
import type {Problem} from './kind.js'
import {kindOf, probe} from './probe.js'
import {Reports} from './reports.js'

const MAX_PROGRAMS = 16

/** Runs health checks, with a limited number of programs at the same time. */
export class Checker {
  private readonly limit = new NodeLimit(MAX_PROGRAMS)

  constructor(private readonly autopilot: Autopilot) {}

  /** Returns the problem that a check has found, or undefined. */
  probe(check: HealthCheck): Promise<Problem> {
    const run = (): Promise<Problem> =>
      probe(check, this.autopilot.programs, (service) => this.autopilot.part(Reports).last(service), this.autopilot)
    return kindOf(check).usesPrograms === true ? this.limit.run('programs', run) : run()
  }
}
