import {failure, type Failure} from '../../domain/failure.js'
import {prose, type Prose} from '../../domain/text/advice.js'
import {fanOut} from '../../services/operation/fan-out.js'
import type {Autopilot} from '../core/autopilot.js'
import {blocksJob, limitationText, type Limitation} from '../core/settings/limitation.js'
import {kindOf} from './service-kinds.js'

interface LimitationReport {
  readonly limitations: readonly (Limitation & {readonly service: string})[]
  /**
   * Warnings about features that a host lacks, but that no scheduled job needs. There is one warning per feature, even
   * if it affects several services.
   */
  readonly warnings: readonly Prose[]
  /**
   * The errors to report: hosts that lack a feature needed by a scheduled job (`not-supported`), and hosts that could
   * not be queried.
   */
  readonly problems: readonly {readonly target: string; readonly ok: false; readonly error: Failure}[]
}

/** Queries the host of every service for unsupported features, without changing anything. */
export async function findLimitations(autopilot: Autopilot): Promise<LimitationReport> {
  const services = autopilot.settings.services.filter((service) => kindOf(service).limitations !== undefined)
  const answers = await fanOut(
    services,
    ({name}) => name,
    (service) =>
      kindOf(service).limitations!(service, autopilot).map((found) =>
        found.map((limitation) => ({limitation, service})),
      ),
    {parallel: 4, signal: autopilot.signal},
  )
  const found = answers.flatMap((answer) => (answer.ok ? answer.value : []))
  const problems = answers.filter((answer) => !answer.ok)
  const warned = new Map<string, {text: Prose; names: Set<string>}>()
  for (const {limitation, service} of found) {
    const text = limitationText(limitation)
    if (blocksJob(limitation, service)) {
      const error = failure('not-supported', String(text), {details: {feature: limitation.feature}})
      problems.push({target: service.name, ok: false, error})
    } else {
      const names = warned.get(String(text))?.names ?? new Set<string>()
      warned.set(String(text), {text, names: names.add(service.name)})
    }
  }

  return {
    limitations: found.map(({limitation, service}) => ({service: service.name, ...limitation})),
    warnings: [...warned.values()].map(({names, text}) => prose`${[...names].join(', ')}: ${text}`),
    problems,
  }
}
