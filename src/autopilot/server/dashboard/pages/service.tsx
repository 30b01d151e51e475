import type {Child} from 'hono/jsx'
import {guestNoun, type Guest} from '../../../../domain/guest.js'
import {counted} from '../../../../domain/text/lines.js'
import {formatSize} from '../../../../domain/text/size.js'
import {formatDuration} from '../../../../domain/time/duration.js'
import type {BackupSchedule} from '../../../backup/catalog/next-backup.js'
import {stepRemarks} from '../../../core/runs/history.js'
import type {TransferStatus} from '../../../core/settings/transfer.js'
import {resultText} from '../../../monitoring/checks/reports.js'
import type {UpdateSummary} from '../../../updates/overview.js'
import {Text, Warnings} from '../components/advice.js'
import {BackupList} from '../components/backup-list.js'
import {BackupGaps, Findings, openFindings} from '../components/findings.js'
import {canAct} from '../components/form.js'
import {HealthHistory} from '../components/health-history.js'
import {Ago, percent, State, stepState} from '../components/indicators.js'
import {Page} from '../components/layout.js'
import {actionUrl, servicePath} from '../components/links.js'
import {RestoreHistory} from '../components/restore-history.js'
import {
  BackupState,
  CopyState,
  HealthState,
  overallTone,
  problemLines,
  ProblemLines,
  RestoreTestState,
  WorkBadge,
} from '../components/service-states.js'
import {TransferList} from '../components/transfers.js'
import {Updates} from '../components/updates.js'
import type {ServiceDetails} from '../data/facts.js'
import type {PageClock} from '../data/page-clock.js'
import type {OfferedAction} from '../data/service-actions.js'
import type {ServiceView} from '../data/service-views.js'
import type {AllBackups} from '../data/slow-facts.js'

interface ServiceProps {
  readonly service: ServiceView<ServiceDetails>
  readonly actions: readonly OfferedAction[]
  /** IP addresses or host names of the service. Undefined while they are being looked up. */
  readonly addresses: readonly string[] | undefined
  /** True if the files in the service's backups can be browsed. */
  readonly hasFiles: boolean
  /** The URL that a script calls to report success. Only for a service with a `push` health check. */
  readonly pushUrl?: string | undefined
  readonly transfers: readonly TransferStatus[]
  readonly allBackups: AllBackups | undefined
  readonly schedule: BackupSchedule | undefined
  /** The section about rolling snapshots, for a guest that may have some. */
  readonly snapshots: Child
  /** The result of its last update check, if it is set up for updates. */
  readonly updateRows: readonly UpdateSummary[]
  readonly clock: PageClock
}

export function ServicePage(props: ServiceProps) {
  const {allBackups, clock, hasFiles, pushUrl, service, snapshots, transfers, updateRows} = props
  const {health, history, isMuted, mutedUntil, name, since, updates = 0} = service
  const problems = problemLines(service, clock)
  const tone = overallTone(service) === 'bad' ? 'bad' : 'warn'
  return (
    <Page title={name} section="/">
      <div class="title">
        <h1>{name}</h1>
        <p>
          <HealthState service={service} />
          {since !== undefined && <span class="quiet"> since {clock.text(Date.parse(since))}</span>}{' '}
          <WorkBadge service={service} />
          {updates > 0 && <span class="badge">{counted(updates, 'update')}</span>}
          {isMuted && (
            <span class="badge">
              muted until {mutedUntil === undefined ? 'it is healthy' : clock.text(Date.parse(mutedUntil))}
            </span>
          )}
        </p>
      </div>
      {problems.length > 0 && (
        <ul class="issues" aria-label="Problems">
          <li class={tone}>
            <State tone={tone}>
              <Text text={problems[0]!} />
            </State>
            <ProblemLines lines={problems.slice(1)} />
          </li>
        </ul>
      )}
      <Warnings texts={[...(service.certificateWarnings ?? []), ...(service.openWarnings ?? [])]} />
      <Findings findings={openFindings([service])} hasFiles={hasFiles} clock={clock} />
      <ActionBar {...props} />
      <TransferList transfers={transfers} />
      <Protection {...props} />
      <Placement {...props} />
      {service.lastReport !== undefined && (
        <p>
          The script last reported {clock.at(Date.parse(service.lastReport.reportedAt))}:{' '}
          {resultText(service.lastReport)}
        </p>
      )}
      {pushUrl !== undefined && (
        <p>
          To report success, a script calls <code>{pushUrl}</code>. To report a failure, it appends <code>/fail</code>.
        </p>
      )}
      <section aria-labelledby="backups">
        <h2 id="backups">Backups</h2>
        <BackupGaps service={service} />
        <BackupList service={service} all={allBackups} hasFiles={hasFiles} clock={clock} />
      </section>
      {snapshots}
      {updateRows.length > 0 && <Updates rows={updateRows} clock={clock} />}
      <RestoreHistory service={service} clock={clock} />
      {(health !== undefined || history.checks.length > 0) && <HealthHistory service={service} clock={clock} />}
      <RecentRuns service={service} clock={clock} />
    </Page>
  )
}

function ActionBar({actions, hasFiles, service: {backups, name: service, run}}: ServiceProps) {
  if (!canAct()) return <></>
  return (
    <nav class="actions" aria-label="Actions">
      {run !== undefined && (
        <a class="primary" href={`/runs/${run}`}>
          Show progress
        </a>
      )}
      {actions.map(({label, name, query, style}) => (
        <a class={style} href={actionUrl(service, name, query)}>
          {label}
        </a>
      ))}
      {hasFiles && backups.length > 0 && <a href={servicePath(service, 'files')}>Browse files</a>}
    </nav>
  )
}

function Fact({children, label}: {readonly label: string; readonly children?: Child}) {
  return (
    <div>
      <dt>{label}</dt>
      <dd>{children}</dd>
    </div>
  )
}

function Protection({clock, schedule, service}: ServiceProps) {
  const {copies = [], notLoadTested = [], notTestable, restoreSeconds} = service
  return (
    <dl class="facts">
      <Fact label="Last backup">
        <BackupState service={service} clock={clock} />
      </Fact>
      {schedule && (
        <Fact label="Next backup">
          {schedule.nextAt === undefined ? 'never' : clock.at(schedule.nextAt)}
          <small>
            schedule {schedule.schedule} ({schedule.timeZone}){schedule.job && `, by job ${schedule.job}`}
          </small>
        </Fact>
      )}
      {copies.map((copy) => (
        <Fact label={`Copy: ${copy.place}`}>
          <CopyState service={service} copy={copy} clock={clock} />
        </Fact>
      ))}
      <Fact label="Restore test">
        <RestoreTestState service={service} clock={clock} />
        {notTestable === undefined ? (
          restoreSeconds !== undefined && <small>took {formatDuration(restoreSeconds)}</small>
        ) : (
          <small>
            <Text text={notTestable} />
          </small>
        )}
        {notLoadTested.map(({database, reason}) => (
          <small>
            {database} is not load-tested: {reason}
          </small>
        ))}
      </Fact>
      {service.updateWarning && (
        <Fact label="Warning">
          <Text text={service.updateWarning} />
        </Fact>
      )}
    </dl>
  )
}

function Placement({addresses, service}: ServiceProps) {
  const {clusterGuest: guest, fileSystems, isNodeOffline, node, paths, power, type} = service
  const isRunning = guest?.status === 'running' && power === 'running' && !isNodeOffline
  return (
    <dl class="facts">
      {paths.length > 0 && (
        <div class="paths">
          <dt>{paths.length === 1 ? 'Folder' : 'Folders'}</dt>
          {paths.map((path) => (
            <dd>{path}</dd>
          ))}
        </div>
      )}
      <Fact label={guest === undefined ? 'Host' : 'Node'}>
        {node ?? 'unknown'}
        {isNodeOffline && ' (offline)'}
        <small>{guest === undefined ? type : `${guestNoun(guest.type)} ${guest.vmid}`}</small>
      </Fact>
      <Fact label="Address">
        {addresses === undefined ? <span data-busy="">looking up…</span> : (addresses[0] ?? 'unknown')}
        {addresses !== undefined && addresses.length > 1 && <small>{addresses.slice(1, 3).join(', ')}</small>}
      </Fact>
      {isRunning && <Load {...guest} />}
      {isRunning &&
        fileSystems.map(({mountpoint, totalBytes, usedBytes}) => (
          <Fact label="Disk">
            {formatSize(usedBytes)}
            <small>
              of {formatSize(totalBytes)} on {mountpoint}
            </small>
          </Fact>
        ))}
    </dl>
  )
}

function Load({cpus = 1, cpuUsage = 0, memoryBytes = 0, memoryUsedBytes = 0}: Guest) {
  return (
    <>
      <Fact label="CPU">
        {percent(cpuUsage, 0)}
        <small>of {counted(cpus, 'core')}</small>
      </Fact>
      <Fact label="Memory">
        {formatSize(memoryUsedBytes)}
        <small>of {formatSize(memoryBytes)}</small>
      </Fact>
    </>
  )
}

function RecentRuns({clock, service: {runs}}: Pick<ServiceProps, 'clock' | 'service'>) {
  if (runs.length === 0) return <></>
  return (
    <section aria-labelledby="runs">
      <h2 id="runs">Recent runs</h2>
      <table class="steps">
        <tbody>
          {runs.map((step) => {
            const [tone, outcome] = stepState(step)
            // Hide a job's summary if it is just a backup ID, which means nothing to the reader. That is the case for
            // successful backups and restores.
            const isBackupId = step.summary === step.result?.backup
            return (
              <tr>
                <td>
                  <State tone={tone}>
                    {step.kind} {outcome}
                  </State>
                </td>
                <td>
                  <a href={`/runs/${step.run}`}>
                    {step.startedAt === undefined ? 'not started' : <Ago at={step.startedAt} clock={clock} />}
                  </a>
                </td>
                <td class="text">
                  {!isBackupId && step.summary}
                  {step.kind === 'update' && step.outcome === 'ok' && <ProblemLines lines={stepRemarks(step)} />}
                </td>
              </tr>
            )
          })}
        </tbody>
      </table>
    </section>
  )
}
