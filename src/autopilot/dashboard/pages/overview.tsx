import {counted} from '../../../domain/text/lines.js'
import type {HealthRow} from '../../monitoring/health-rows.js'
import {needsAttention} from '../../catalog/status.js'
import type {TransferStatus} from '../../settings/transfer.js'
import type {CheckedHour} from '../../state/health-records.js'
import type {ScheduledJob, ServiceRow} from '../data/facts.js'
import {pathOf} from './action.js'
import {Causes, causesOf} from '../components/root-causes.js'
import {UptimeStrip} from '../components/charts.js'
import {chosenBy, FilterForm, type Filter} from '../components/filter.js'
import {Form} from '../components/form.js'
import {Page} from '../components/layout.js'
import {Ago, Next, percent, State, toneOfHealth, type PageClock, type Tone} from '../components/indicators.js'
import {Infrastructure, type InfrastructureProps} from '../components/infrastructure.js'
import {TransferList} from '../components/transfers.js'

const HOUR_MS = 3_600_000
const STRIP_HOURS = 48

/** From this number of services on, those that are fine share a line. */
const MANY = 20

export interface OverviewProps {
  readonly services: readonly ServiceRow[]
  /** Called only for the services that get a row with a chart. */
  readonly hoursOf: (service: string) => readonly CheckedHour[]
  readonly infrastructure: readonly HealthRow[]
  readonly cluster: InfrastructureProps['cluster']
  readonly next: readonly ScheduledJob[]
  readonly transfers: readonly TransferStatus[]
  readonly filter: Filter
  readonly clock: PageClock
}

export function OverviewPage({
  clock,
  cluster,
  filter,
  hoursOf,
  next,
  services,
  infrastructure,
  transfers,
}: OverviewProps) {
  const checkedAt = services.flatMap((row) => (row.checkedAt === undefined ? [] : [Date.parse(row.checkedAt)]))
  const shown = chosenBy(filter, services)
  const causes = causesOf(shown)
  const explained = new Set(causes.flatMap(({names}) => names))
  const isFull = (row: ServiceRow): boolean => shown.length <= MANY || (needsAttention(row) && !explained.has(row.name))
  return (
    <Page title="Services" section="/">
      <h1>{headline(services)}</h1>
      <p class="lead">
        {checkedAt.length > 0 && (
          <>
            Last check <Ago at={Math.max(...checkedAt)} clock={clock} />.{' '}
          </>
        )}
        <Next next={next} clock={clock} />
      </p>
      {services.length === 0 && (
        <p>
          To write a first file: <code>homelab autopilot init</code>. It is used within a minute.
        </p>
      )}
      <TransferList transfers={transfers} />
      {services.length > MANY && <FilterForm filter={filter} services={services} />}
      <Causes causes={causes} />
      {services.some(({backup}) => backup === 'missing') && (
        <Form action="/runs">
          <button type="submit">Back up everything now</button>
        </Form>
      )}
      <Notices services={shown} />
      <ServiceTable rows={shown.filter(isFull)} explained={explained} hoursOf={hoursOf} clock={clock} />
      <ul class="dense">
        {shown
          .filter((row) => !isFull(row))
          .map((row) => (
            <li>
              <State tone={toneOf(row)}>
                <a href={pathOf(row.name)}>{row.name}</a>
              </State>
            </li>
          ))}
      </ul>
      <Infrastructure cluster={cluster} rows={infrastructure} />
    </Page>
  )
}

function headline(services: readonly ServiceRow[]): string {
  const count = services.length
  const troubled = services.filter((row) => needsAttention(row)).length
  const unchecked = services.filter(({health}) => health === 'unknown').length
  if (count === 0) return 'No services in the autopilot file'
  if (troubled > 0) return `${troubled} of ${count} services need${troubled === 1 ? 's' : ''} attention`
  if (unchecked > 0) return `No recent health check for ${counted(unchecked, 'service')}`
  return count === 1 ? 'Your service is fine' : `All ${count} services are fine`
}

/** Notices leave a service ok, so the table would hide them. A notice about a destination is listed once for all its services. */
function Notices({services}: Pick<OverviewProps, 'services'>) {
  const all = services.flatMap(({findings = [], name}) =>
    findings.filter(({severity}) => severity === 'notice').map((finding) => ({...finding, name})),
  )
  const notices = all.filter(({id}, index) => all.findIndex((other) => other.id === id) === index)
  if (notices.length === 0) return <></>
  return (
    <ul class="notices" aria-label="Notices to review">
      {notices.map(({destination, id, message, name}) => (
        <li>
          <State tone="warn">
            <span>
              <a href={`${pathOf(name)}#finding-${id}`}>Review {destination ?? name}</a>: {message}
            </span>
          </State>
        </li>
      ))}
    </ul>
  )
}

interface TableProps extends Pick<OverviewProps, 'clock' | 'hoursOf'> {
  readonly rows: readonly ServiceRow[]
  /** Names of services whose problem is shown elsewhere. */
  readonly explained: ReadonlySet<string>
}

function ServiceTable({clock, explained, hoursOf, rows}: TableProps) {
  if (rows.length === 0) return <></>
  return (
    <table class="services cards" role="table">
      <thead role="rowgroup">
        <tr role="row">
          {['Service', 'Last 48 hours', 'Uptime', 'Response', 'Last backup'].map((name) => (
            <th role="columnheader" scope="col">
              {name}
            </th>
          ))}
        </tr>
      </thead>
      <tbody role="rowgroup">
        {rows.map((row) => (
          <ServiceLine row={row} isExplained={explained.has(row.name)} hours={hoursOf(row.name)} clock={clock} />
        ))}
      </tbody>
    </table>
  )
}

interface LineProps {
  readonly row: ServiceRow
  readonly isExplained: boolean
  readonly hours: readonly CheckedHour[]
  readonly clock: PageClock
}

function ServiceLine({clock, hours, isExplained, row}: LineProps) {
  const {findings = [], health, leftOut = [], name, responseMs, type, updates = 0, uptime} = row
  const facts = [
    health ?? 'not checked',
    type,
    updates > 0 && counted(updates, 'update'),
    findings.length > 0 && counted(findings.length, 'finding'),
    leftOut.length > 0 && counted(leftOut.length, 'excluded component'),
  ]
  return (
    <tr role="row">
      <th role="rowheader" scope="row">
        <State tone={toneOf(row)}>
          <a href={pathOf(name)}>{name}</a>
        </State>
        <small>{facts.filter((fact) => fact !== false).join(' · ')}</small>
        {!isExplained && <Problems row={row} clock={clock} />}
      </th>
      <td role="cell" class="history">
        <UptimeStrip hours={hours} to={clock.now} cells={STRIP_HOURS} cellMs={HOUR_MS} />
      </td>
      <td role="cell" class="number" data-label="Uptime">
        {uptime === undefined ? '–' : percent(uptime)}
      </td>
      <td role="cell" class="number" data-label="Response">
        {responseMs === undefined ? '–' : `${responseMs} ms`}
      </td>
      <td role="cell" class="number" data-label="Backup">
        <LastBackup row={row} clock={clock} />
      </td>
    </tr>
  )
}

interface ProblemsProps {
  readonly row: ServiceRow
  readonly clock: PageClock
  /** Messages that the page shows elsewhere. */
  readonly omit?: readonly string[]
}

/** Shows what is wrong with a service now, and what did not work the last time. */
export function Problems({clock, omit = [], row}: ProblemsProps) {
  const {cause, failure, problem} = row
  const last = failure && `last ${failure.kind} failed ${clock.at(Date.parse(failure.at))}: ${failure.message}`
  const lines = [problem === failure?.message ? undefined : problem, last, cause && `because of ${cause}`]
  return <>{lines.map((line) => line !== undefined && !omit.includes(line) && <p class="problem">{line}</p>)}</>
}

/** Returns the tone for a service, which depends on its health and its backups. */
export function toneOf({backup, health, problem, run}: ServiceRow): Tone {
  const tone = toneOfHealth(health)
  const isBackedUp = backup === 'ok' || backup === 'off' || backup === 'gone'
  if (tone === 'bad' || tone === 'warn') return tone
  if (run !== undefined) return 'busy'
  return isBackedUp && problem === undefined ? (health === undefined ? 'good' : tone) : 'warn'
}

const VERDICTS = {
  damaged: 'damaged,',
  gone: 'guest deleted,',
  unverified: 'not verified,',
  unknown: 'not seen,',
  missing: 'none',
  off: 'off',
  ok: '',
  stale: 'too old,',
} as const

/** The time of the backup comes next, if there is one. */
function verdictOf({backup, backupTime}: ServiceRow): string {
  return backupTime === undefined ? VERDICTS[backup].replace(/,$/, '') : VERDICTS[backup]
}

export function LastBackup({clock, row}: {readonly row: ServiceRow; readonly clock: PageClock}) {
  const {backup, backupTime, run} = row
  return (
    <>
      {run !== undefined ? (
        <a class="busy" href={`/runs/${run}`}>
          running
        </a>
      ) : (
        <>
          {backup !== 'ok' && <span class={backup === 'off' ? 'quiet' : 'warn'}>{verdictOf(row)} </span>}
          {backupTime !== undefined && <Ago at={backupTime} clock={clock} />}
        </>
      )}
    </>
  )
}
