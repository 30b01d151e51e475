import {disconnected, notChecked, type CheckedDiagnosis} from '../../domain/doctor/finding.js'
import {SEVERITIES} from '../../domain/finding.js'
import {AccessRepository} from '../../repositories/access/access.js'
import type {Pve} from '../../repositories/pve.js'
import {blindSpots, CHECKS, type CheckName} from './checks.js'
import {Facts, type DoctorSettings} from './facts.js'

export const CHECK_NAMES = Object.keys(CHECKS) as CheckName[]

/** Checks a cluster for problems, without changing anything. */
export class DoctorService {
  private readonly facts: Facts

  constructor(
    private readonly pve: Pve,
    settings: DoctorSettings,
  ) {
    this.facts = new Facts(pve, settings)
  }

  /** Runs the checks in parallel, and returns the worst findings first. If the cluster is unreachable, that is the only finding. */
  async examine(names: readonly CheckName[]): Promise<CheckedDiagnosis[]> {
    const connected = await this.facts.within(this.pve.repository(AccessRepository).version())
    if (connected.isErr()) {
      const [endpoint] = this.pve.connection.endpoints.list()
      return [{check: 'connection', ...disconnected(endpoint?.url ?? '', connected.error)}]
    }

    const found = await Promise.all(
      names.map(async (check): Promise<CheckedDiagnosis[]> => {
        const result = await CHECKS[check](this.facts, names)
        const diagnoses = result.isOk()
          ? [...result.value, ...(await blindSpots(this.facts, check, names))]
          : [notChecked(check, result.error)]
        return diagnoses.map((diagnosis) => ({check, ...diagnosis}))
      }),
    )
    // Several checks can find the same problem.
    const same = Map.groupBy(found.flat(), ({code, message, part, subject}) =>
      JSON.stringify([code, subject, part, message]),
    )
    const distinct = [...same.values()].map((group) => group[0]!)
    return SEVERITIES.flatMap((severity) => distinct.filter((finding) => finding.severity === severity))
  }
}
