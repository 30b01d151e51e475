import {compact} from '../../../../domain/compact.js'
import {dictionary} from '../../../../domain/dictionary.js'
import type {Prose} from '../../../../domain/text/advice.js'
import {counted} from '../../../../domain/text/lines.js'
import type {Survivor} from '../../../backup/catalog/survival.js'
import {THIS_MACHINE, HOME} from '../../../core/settings/location.js'
import {PRIMARY} from '../../../core/settings/target.js'
import type {Scenario} from '../../../restore/survival/survival.js'
import type {PageClock} from '../data/page-clock.js'
import {Text} from './advice.js'
import {State, type Tone} from './indicators.js'
import {ServiceLinks} from './links.js'

const DISASTERS = dictionary({[THIS_MACHINE]: 'This machine', [HOME]: 'Whole site'})

/**
 * Shows which backups would survive a disaster, with one row for each machine or site that could be lost. The data is
 * the same as for `autopilot status --lost`.
 */
export function SurvivalTable({
  clock,
  scenarios,
}: {
  readonly scenarios: readonly Scenario[]
  readonly clock: PageClock
}) {
  // Combine all disaster scenarios that affect no service into one table row.
  const harmless = scenarios.filter(({survivors}) => survivors.every((survivor) => !isAffected(survivor)))
  return (
    <table class="survival">
      <thead>
        <tr>
          <th scope="col">If you lose</th>
          <th scope="col">Result</th>
        </tr>
      </thead>
      <tbody>
        {scenarios
          .filter((scenario) => !harmless.includes(scenario))
          .map(({lost, survivors}) => (
            <tr>
              <th scope="row">{DISASTERS[lost] ?? lost}</th>
              <td>
                <Outcome survivors={survivors} clock={clock} />
              </td>
            </tr>
          ))}
        {harmless.length > 0 && (
          <tr>
            <th scope="row">{harmless.map(({lost}) => DISASTERS[lost] ?? lost).join(', ')}</th>
            <td>
              <State tone="good">No service is affected</State>
            </td>
          </tr>
        )}
      </tbody>
    </table>
  )
}

/** True if the service itself would survive, but none of its backups would. */
const losesBackups = ({isThere: survives, place, problem}: Survivor): boolean =>
  survives === true && place === undefined && problem !== undefined

const isAffected = (survivor: Survivor): boolean =>
  survivor.isThere !== true || survivor.lostParts.length > 0 || survivor.state !== 'ok' || losesBackups(survivor)

function Outcome({clock, survivors}: {readonly survivors: readonly Survivor[]; readonly clock: PageClock}) {
  const affected = survivors.filter((survivor) => isAffected(survivor))
  const groups = new Map<string, {text: Prose; members: Survivor[]}>()
  for (const survivor of affected.toSorted((a, b) => Number(a.state === 'ok') - Number(b.state === 'ok'))) {
    const text = outcomeText(survivor)
    groups.set(String(text), {text, members: [...(groups.get(String(text))?.members ?? []), survivor]})
  }

  const [tone, summary] = summaryOf(affected)
  return (
    <>
      <State tone={tone}>{summary}</State>
      {[...groups.values()].map(({members, text}) => {
        const intact = members.filter(({state}) => state === 'ok')
        const times = compact(intact.map(({createdAt}) => createdAt)).map(Date.parse)
        return (
          <p class="detail">
            <Names survivors={members} />: <Text text={text} />
            {times.length > 0 && ` (backed up ${clock.ago(Math.min(...times))})`}
          </p>
        )
      })}
    </>
  )
}

function outcomeText(survivor: Survivor): Prose {
  const {isThere, lostParts, place, problem = 'no backup to restore from', state} = survivor
  if (state !== 'ok' || losesBackups(survivor)) return problem

  const source = place === PRIMARY ? 'the primary destination' : place
  const restore = isThere !== true && source !== undefined && `restore from ${source}`
  const intended = lostParts.length > 0 && `lost as intended: ${lostParts.map(({name}) => name).join(', ')}`
  return compact([restore, intended]).join('; ')
}

/** A guest outside the config file has no page. */
function Names({survivors}: {readonly survivors: readonly Survivor[]}) {
  const listed = survivors.filter(({isUnlisted}) => !isUnlisted).map(({service}) => service)
  const unlisted = survivors.filter(({isUnlisted}) => isUnlisted).map(({service}) => service)
  return (
    <>
      <ServiceLinks names={listed} />
      {listed.length > 0 && unlisted.length > 0 && ', '}
      {unlisted.length > 0 && `${unlisted.join(', ')} (not in the config file)`}
    </>
  )
}

function summaryOf(affected: readonly Survivor[]): [Tone, string] {
  const lost = affected.filter(({state}) => state === 'problem').length
  const unknown = affected.filter(({state}) => state === 'unknown').length
  if (lost > 0) return ['bad', `${counted(lost, 'service')} would be lost, wholly or in part`]
  if (unknown > 0) return ['warn', `Unknown for ${counted(unknown, 'service')}`]

  const unprotected = affected.filter((survivor) => losesBackups(survivor)).length
  if (unprotected > 0) return ['warn', `${counted(unprotected, 'service')} would have no backup left`]
  return ['good', 'Every service can be restored']
}
