import {fanOut} from '../../services/operation/fan-out.js'
import {failure, type Failure} from '../../domain/failure.js'
import type {Autopilot} from '../autopilot.js'
import {blocksJob, limitationText, type Limitation} from '../settings/limitation.js'
import {kindOf} from './list.js'

export interface LimitationReport {
  readonly limitations: readonly (Limitation & {readonly service: string})[]
  /** The limitations that affect no scheduled job. Services with the same one share a line. */
  readonly warnings: readonly string[]
  /** The limitations that would make a scheduled job fail (`not-supported`), and the hosts that could not be asked. */
  readonly problems: readonly {readonly target: string; readonly ok: false; readonly error: Failure}[]
}

/** Asks the hosts of all services what they cannot do. Changes nothing. */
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
  const problems = answers.flatMap((answer) => (answer.ok ? [] : answer))
  const namesByText = new Map<string, Set<string>>()
  for (const {limitation, service} of found) {
    const text = limitationText(limitation)
    if (blocksJob(limitation, service, autopilot.settings)) {
      const error = failure('not-supported', text, {details: {feature: limitation.feature}})
      problems.push({target: service.name, ok: false, error})
    } else {
      namesByText.set(text, (namesByText.get(text) ?? new Set<string>()).add(service.name))
    }
  }

  return {
    limitations: found.map(({limitation, service}) => ({service: service.name, ...limitation})),
    warnings: [...namesByText].map(([text, names]) => `${[...names].join(', ')}: ${text}`),
    problems,
  }
}
