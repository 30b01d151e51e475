import {useContext} from 'hono/jsx'
import {canAcknowledge} from '../../catalog/findings.js'
import type {FindingStatus} from '../../catalog/status.js'
import {leftOutText} from '../../settings/component.js'
import type {ServiceDetails} from '../data/facts.js'
import {pathOf} from '../pages/action.js'
import {FormKey} from './form.js'
import {Ago, State, type PageClock} from './indicators.js'

interface FindingsProps {
  readonly service: ServiceDetails
  readonly clock: PageClock
}

/** Lists the open findings of a service with their next steps, problems first. */
export function Findings({clock, service}: FindingsProps) {
  const {findings = []} = service
  if (findings.length === 0) return <></>
  const sorted = findings.toSorted((a, b) => Number(b.severity === 'problem') - Number(a.severity === 'problem'))
  return (
    <section aria-labelledby="findings">
      <h2 id="findings">Findings</h2>
      <ul class="findings">
        {sorted.map((finding) => (
          <FindingItem finding={finding} service={service} clock={clock} />
        ))}
      </ul>
    </section>
  )
}

function FindingItem({clock, finding, service}: FindingsProps & {readonly finding: FindingStatus}) {
  const {heldRuns, holdExpiresAt, id, message, nextSteps, openedAt, severity} = finding
  const isReadOnly = useContext(FormKey) === undefined
  const allHeld = service.backups.filter(({heldBy, state}) => heldBy?.includes(id) === true && state !== 'damaged')
  // The next step of a finding names its first hold.
  const held = allHeld.find(({run}) => run === heldRuns?.[0]) ?? allHeld[0]
  const link = (action: string, query: Record<string, string>): string =>
    `${pathOf(service.name, 'do', action)}?${new URLSearchParams(query).toString()}`
  return (
    <li id={`finding-${id}`}>
      <State tone={severity === 'problem' ? 'bad' : 'warn'}>{message}</State>
      <p class="problem">
        {severity} {id} · opened <Ago at={openedAt} clock={clock} />
        {holdExpiresAt !== undefined && ` · hold expires ${clock.at(Date.parse(holdExpiresAt))}`}
      </p>
      {nextSteps.map((step) => (
        <p class="problem">{step}</p>
      ))}
      {!isReadOnly && (
        <p class="actions">
          {held !== undefined && <a href={link('restore', {backup: held.id})}>Restore the held backup</a>}
          {canAcknowledge(finding) && <a href={link('acknowledge', {finding: id})}>Acknowledge</a>}
        </p>
      )}
    </li>
  )
}

/** Shows the excluded components and the warnings of the newest backup. They stay after their finding is acknowledged. */
export function BackupGaps({service: {leftOut = [], warnings = []}}: Pick<FindingsProps, 'service'>) {
  const lines = [...leftOut.map((component) => leftOutText(component)), ...warnings.map((text) => `Warning: ${text}`)]
  if (lines.length === 0) return <></>
  return (
    <ul class="gaps" aria-label="Excluded components and warnings">
      {lines.map((line) => (
        <li>
          <State tone="warn">{line}</State>
        </li>
      ))}
    </ul>
  )
}

/** Explains why the retention policy cannot delete a backup. */
export function Holds({heldBy = []}: {readonly heldBy?: readonly string[] | undefined}) {
  return (
    <>
      {heldBy.map((id) => (
        <small class="hold">
          {id === 'baseline' ? (
            'held as a baseline'
          ) : (
            <>
              held by <a href={`#finding-${id}`}>{id}</a>
            </>
          )}
        </small>
      ))}
    </>
  )
}
