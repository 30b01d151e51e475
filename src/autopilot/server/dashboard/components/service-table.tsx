import {compact} from '../../../../domain/compact.js'
import type {ClusterNode} from '../../../../domain/node/node.js'
import {counted} from '../../../../domain/text/lines.js'
import {findingCounts} from '../../../backup/catalog/findings.js'
import type {CheckedHour} from '../../../core/state/health-records.js'
import type {PageClock} from '../data/page-clock.js'
import {hasInstallableUpdate} from '../data/service-actions.js'
import type {ServiceView} from '../data/service-views.js'
import {UptimeStrip} from './charts.js'
import {canAct} from './form.js'
import {Icon} from './indicators.js'
import {nodeLoad} from './infrastructure.js'
import {actionUrl, servicePath} from './links.js'
import {
  BackupState,
  CopyState,
  healthLabel,
  overallTone,
  problemLines,
  ProblemLines,
  RestoreTestState,
  WorkBadge,
} from './service-states.js'

const HOUR_MS = 3_600_000
const STRIP_HOURS = 24
/** Tables with more services than this show no uptime charts, because each chart needs a database query. */
const MAX_CHARTS = 30

export interface ServiceTableProps {
  readonly services: readonly ServiceView[]
  readonly isGrouped: boolean
  readonly nodes: readonly ClusterNode[]
  /**
   * Names of the services whose problem is already explained in the page's list of root causes. The table does not
   * repeat their problems.
   */
  readonly explained: ReadonlySet<string>
  /** The error of each copy destination that is disconnected or unreachable, by destination name. */
  readonly offline: ReadonlyMap<string, string>
  /** Returns the hourly health check totals of a service since a time, in ms since 1970. */
  readonly hoursOf: (service: string, since: number) => readonly CheckedHour[]
  readonly clock: PageClock
}

/** Shows one row per service. The ARIA roles keep the table accessible on phones, where CSS changes its layout. */
export function ServiceTable(props: ServiceTableProps) {
  const {isGrouped, nodes, offline, services} = props
  const destinations = [...new Set(services.flatMap(({copies = []}) => copies.map(({place}) => place)))]
  const copyHeaders = destinations.map((name) => `Copy: ${name}${offline.has(name) ? ' (offline)' : ''}`)
  const headers = ['Service', 'Health', 'Last backup', ...copyHeaders, 'Restore test']
  const groups = isGrouped ? [...new Set(services.map(({node}) => node))].sort() : [undefined]
  return (
    <div class="scroll">
      <table class="services" role="table">
        <thead role="rowgroup">
          <tr role="row">
            {headers.map((header) => (
              <th role="columnheader" scope="col">
                {header}
              </th>
            ))}
          </tr>
        </thead>
        {groups.map((group) => (
          <tbody role="rowgroup">
            {isGrouped && <GroupHeader name={group} nodes={nodes} columns={headers.length} />}
            {services
              .filter(({node}) => !isGrouped || node === group)
              .map((service) => (
                <ServiceRows {...props} service={service} destinations={destinations} columns={headers.length} />
              ))}
          </tbody>
        ))}
      </table>
    </div>
  )
}

interface GroupProps extends Pick<ServiceTableProps, 'nodes'> {
  readonly name: string | undefined
  readonly columns: number
}

function GroupHeader({columns, name, nodes}: GroupProps) {
  const node = nodes.find((candidate) => candidate.node === name)
  return (
    <tr role="row" class="group">
      <td role="cell" colspan={columns}>
        <b>{name ?? 'unknown node'}</b> {node !== undefined && <small>{nodeLoad(node)}</small>}
      </td>
    </tr>
  )
}

interface RowProps extends ServiceTableProps {
  readonly service: ServiceView
  readonly destinations: readonly string[]
  readonly columns: number
}

function ServiceRows({clock, columns, destinations, explained, hoursOf, offline, service, services}: RowProps) {
  const {copies = [], health, name} = service
  const problems = explained.has(name) ? [] : problemLines(service, clock)
  const hasChart = health !== undefined && services.length <= MAX_CHARTS
  const hours = hasChart ? hoursOf(name, clock.now - STRIP_HOURS * HOUR_MS) : undefined
  return (
    <>
      <tr role="row" class={problems.length > 0 ? 'has-note' : undefined}>
        <th role="rowheader" scope="row">
          <Icon tone={overallTone(service)} />
          <a href={servicePath(name)}>{name}</a> <Badges service={service} />
        </th>
        <td role="cell" class="health">
          {hours !== undefined && <UptimeStrip hours={hours} to={clock.now} cells={STRIP_HOURS} cellMs={HOUR_MS} />}
          <span class={healthLabel(service) === 'down' ? 'bad' : undefined}>{healthLabel(service)}</span>
        </td>
        <td role="cell" data-label="Backup">
          <BackupState service={service} clock={clock} />
        </td>
        {destinations.map((destination) => {
          const copy = copies.find(({place}) => place === destination)
          return (
            <td role="cell" data-label={copy && `${destination}${offline.has(destination) ? ' (offline)' : ''}`}>
              {copy === undefined ? (
                <span class="quiet">–</span>
              ) : (
                <CopyState service={service} copy={copy} clock={clock} />
              )}
            </td>
          )
        })}
        <td role="cell" data-label="Test">
          <RestoreTestState service={service} clock={clock} />
        </td>
      </tr>
      {problems.length > 0 && (
        <tr role="row" class="note">
          <td role="cell" colspan={columns}>
            <ProblemLines lines={problems} />
          </td>
        </tr>
      )}
    </>
  )
}

function Badges({service}: {readonly service: ServiceView}) {
  const {held, isMuted, leftOut = [], name, type, updates = 0} = service
  const badges = compact([
    ...findingCounts(service.findings),
    isMuted && 'muted',
    held.size > 0 && 'held backup',
    updates > 0 && counted(updates, 'update'),
    leftOut.length > 0 && counted(leftOut.length, 'excluded component'),
  ])
  return (
    <>
      <small>{type}</small>{' '}
      {badges.map((badge) => (
        <span class="badge">{badge}</span>
      ))}
      <WorkBadge service={service} />
      {canAct() && hasInstallableUpdate(service) && (
        <a class="badge" href={actionUrl(name, 'update')} aria-label={`Update ${name}`}>
          Update
        </a>
      )}
    </>
  )
}
