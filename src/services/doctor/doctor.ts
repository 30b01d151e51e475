import {bySeverity, disconnected, notChecked, type Finding} from '../../domain/doctor/finding.js'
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

  /** Runs the checks in parallel. If the cluster is unreachable, that is the only finding. */
  async examine(names: readonly CheckName[]): Promise<Finding[]> {
    const connected = await this.facts.within(this.pve.repository(AccessRepository).version())
    if (connected.isErr()) {
      const [endpoint] = this.pve.connection.endpoints.list()
      return [{check: 'connection', ...disconnected(endpoint?.url ?? '', connected.error)}]
    }

    const found = await Promise.all(
      names.map(async (check): Promise<Finding[]> => {
        const result = await CHECKS[check](this.facts, names)
        const diagnoses = result.isOk()
          ? [...result.value, ...(await blindSpots(this.facts, check, names))]
          : [notChecked(check, result.error)]
        return diagnoses.map((diagnosis) => ({check, ...diagnosis}))
      }),
    )
    // Several checks can find the same problem.
    const isSame = (a: Finding, b: Finding) => a.subject === b.subject && a.message === b.message
    return bySeverity(
      found.flat().filter((finding, index, all) => all.findIndex((other) => isSame(finding, other)) === index),
    )
  }
}
