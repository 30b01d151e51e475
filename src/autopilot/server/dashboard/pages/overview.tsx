import {compact} from '../../../../domain/compact.js'
import {homelab} from '../../../../domain/text/advice.js'
import {counted} from '../../../../domain/text/lines.js'
import {backupVerdict, copyVerdict, hasBackups, needsAttention} from '../../../backup/catalog/status.js'
import type {TransferStatus} from '../../../core/settings/transfer.js'
import type {HealthRow} from '../../../monitoring/health-rows.js'
import type {UpdateSummary} from '../../../updates/overview.js'
import {Text} from '../components/advice.js'
import {FilterForm, filterServices, type Filter} from '../components/filter.js'
import {Findings, openFindings} from '../components/findings.js'
import {BackUpAllButton} from '../components/form.js'
import {Ago, Icon, NextJobs, State, type Tone} from '../components/indicators.js'
import {Infrastructure} from '../components/infrastructure.js'
import {Page} from '../components/layout.js'
import {RootCauses} from '../components/root-causes.js'
import {hasWarningSign} from '../components/service-states.js'
import {ServiceTable, type ServiceTableProps} from '../components/service-table.js'
import {TransferList} from '../components/transfers.js'
import {Updates} from '../components/updates.js'
import type {ClusterSnapshot} from '../data/cluster-cache.js'
import type {Facts, ScheduledJob} from '../data/facts.js'
import {rootCauses, type RootCause} from '../data/root-causes.js'
import type {ServiceView} from '../data/service-views.js'

interface OverviewProps extends Pick<ServiceTableProps, 'clock' | 'hoursOf' | 'offline' | 'services'> {
  readonly infrastructure: readonly HealthRow[]
  readonly cluster: ClusterSnapshot
  readonly windows: ReturnType<Facts['openWindows']>
  readonly next: readonly ScheduledJob[]
  readonly transfers: readonly TransferStatus[]
  readonly updates: readonly UpdateSummary[]
  readonly filter: Filter
}

export function OverviewPage(props: OverviewProps) {
  const {clock, cluster, filter, infrastructure, next, services, transfers} = props
  const causes = rootCauses(services, infrastructure, props.offline)
  const findings = openFindings(services)
  const shown = filterServices(filter, services)
  const unplanned = causes.filter(({isPlanned}) => !isPlanned)
  const [tone, title] = headline(services, unplanned, findings.length)
  const hasWarnings = infrastructure.some(({state}) => state === 'warning')
  return (
    <Page title="Overview" section="/">
      <h1 class="headline">
        <Icon tone={tone} />
        {title}
      </h1>
      <p class="lead">
        {services.length === 0 ? (
          <>
            To create a config file, run <Text text={homelab`autopilot init`} />. Then reload this page.
          </>
        ) : (
          protectionSummary(services)
        )}
        {hasWarnings && (
          <>
            {' · '}
            <a href="#infrastructure">See infrastructure warnings</a>
          </>
        )}
      </p>
      {/* This wrapper keeps the search form at the same position, so that a refresh does not take its focus away. */}
      <div>
        {props.windows.map(({endsAt, services: names}) => (
          <p>
            <State tone="idle">
              The maintenance window{names && ` of ${names.join(', ')}`} ends {clock.at(endsAt)}.
            </State>
          </p>
        ))}
        <RootCauses causes={causes} clock={clock} />
        <Findings findings={findings} isOverview clock={clock} />
        {services.some(({backup, run}) => backup === 'missing' && run === undefined) && <BackUpAllButton />}
        <TransferList transfers={transfers} />
      </div>
      <FilterForm filter={filter} services={services} />
      {shown.length > 0 && (
        <ServiceTable
          {...props}
          services={shown}
          isGrouped={filter.isGrouped}
          nodes={cluster.facts?.nodes ?? []}
          explained={new Set(causes.flatMap(({explained}) => explained))}
        />
      )}
      {shown.length === 0 && services.length > 0 && <p class="quiet">No service matches the search.</p>}
      <p class="footnote">
        <Freshness services={services} clock={clock} />
        <NextJobs jobs={next} clock={clock} />
      </p>
      <Infrastructure cluster={cluster} rows={infrastructure} />
      {props.updates.length > 0 && <Updates rows={props.updates} clock={clock} />}
    </Page>
  )
}

/**
 * Returns the overview's headline, which tells users whether their data is safe. It is shown as `good` only if
 * `autopilot status` would succeed and no problem is waiting for the user's review.
 */
function headline(services: readonly ServiceView[], causes: readonly RootCause[], findings: number): [Tone, string] {
  const count = services.length
  const troubled = services.filter(hasWarningSign).length
  const unchecked = services.filter(({health}) => health === 'unknown').length
  const backedUp = services.filter((service) => hasBackups(service)).length
  const isDown = causes.some((cause) => cause.isDown)
  if (count === 0) return ['idle', 'The config file has no services']
  // If every service is ok, an outage of the infrastructure matters more than their warnings.
  if (services.some(needsAttention)) {
    return [
      services.some(({state}) => state === 'problem') ? 'bad' : 'warn',
      `${troubled} of ${counted(count, 'service')} ${troubled === 1 ? 'needs' : 'need'} attention`,
    ]
  }

  if (causes.some(({isWarning}) => !isWarning)) return [isDown ? 'bad' : 'warn', 'Your infrastructure needs attention']
  if (findings > 0) return ['warn', `${counted(findings, 'finding')} to review`]
  if (causes.length > 0) return ['warn', `${counted(causes.length, 'warning')} to review`]
  if (unchecked > 0) return ['warn', `No recent health check for ${counted(unchecked, 'service')}`]
  if (backedUp === 0) return ['idle', 'No problems, but backups are turned off']
  if (backedUp < count) return ['good', `${backedUp} of ${count} services ${backedUp === 1 ? 'is' : 'are'} backed up`]
  return ['good', count === 1 ? 'Your service is backed up' : `All ${count} services are backed up`]
}

/** Counts the services with a current backup, with current copies, and with a passed restore test. */
function protectionSummary(services: readonly ServiceView[]): string {
  const backedUp = services.filter((service) => hasBackups(service))
  if (backedUp.length === 0) return 'No service has backups enabled'

  const copies = backedUp.flatMap((service) => (service.copies ?? []).map((copy) => copyVerdict(service, copy)))
  const current = backedUp.filter((service) => backupVerdict(service) === 'ok').length
  const tested = backedUp.filter(({testResult}) => testResult === 'booted' || testResult === 'restored').length
  const currentCopies = copies.filter((verdict) => verdict === 'ok').length
  const pausedCopies = copies.filter((verdict) => verdict === 'paused').length
  const pauseNote = pausedCopies === 0 ? '' : ` (${pausedCopies} paused)`
  return [
    `Backups ${current}/${backedUp.length}`,
    copies.length === 0 ? 'No copies' : `Copies ${currentCopies}/${copies.length}${pauseNote}`,
    `Restore tests ${tested}/${backedUp.length}`,
  ].join(' · ')
}

/** Shows how long ago the health checks ran and the backup destinations were scanned. */
function Freshness({clock, services}: Pick<OverviewProps, 'clock' | 'services'>) {
  const checks = compact(services.map(({checkedAt}) => checkedAt)).map(Date.parse)
  const scans = compact(services.map(({scannedAt}) => scannedAt))
  return (
    <>
      {checks.length > 0 && (
        <>
          Health checked <Ago at={Math.max(...checks)} clock={clock} />.{' '}
        </>
      )}
      {scans.length > 0 && (
        <>
          Backups scanned <Ago at={Math.min(...scans)} clock={clock} />.{' '}
        </>
      )}
    </>
  )
}
