import {dictionary} from '../../../domain/dictionary.js'
import {counted} from '../../../domain/text/lines.js'
import {useContext} from 'hono/jsx'
import {formatSize} from '../../../domain/text/size.js'
import {formatDuration} from '../../../domain/time/duration.js'
import {shortBackupId} from '../../catalog/selection.js'
import type {TransferStatus} from '../../settings/transfer.js'
import {RANGES, type Range, type ServiceDetails} from '../data/facts.js'
import {Actions, pathOf} from './action.js'
import {LastChecks, line, UptimeStrip} from '../components/charts.js'
import {BackupGaps, Findings, Holds} from '../components/findings.js'
import {FormKey} from '../components/form.js'
import {Page} from '../components/layout.js'
import {Ago, percent, State, stepState, type PageClock, type Tone} from '../components/indicators.js'
import {LastBackup, Problems, toneOf} from './overview.js'
import {TransferList} from '../components/transfers.js'

interface ServiceProps {
  readonly service: ServiceDetails
  /** Names and labels of what can be done with it. */
  readonly actions: readonly (readonly [string, string])[]
  /** True if the files in its backups can be listed. */
  readonly hasFiles: boolean
  /** Address at which a script reports; absent if the service has no check of `type: push`. */
  readonly push?: string | undefined
  readonly transfers: readonly TransferStatus[]
  readonly clock: PageClock
}

export function ServicePage({actions, clock, hasFiles, push, service, transfers}: ServiceProps) {
  const {backups, health, history, muted, name, runs, since, type, updates = 0} = service
  const path = pathOf(name)
  const {cellMs, ms} = RANGES[history.range]
  // A held backup is often old, but it is the one to restore after a loss.
  const shown = backups.filter(({heldBy}, index) => index < SHOWN_BACKUPS || heldBy !== undefined)
  const older = backups.filter((backup) => !shown.includes(backup))
  const checks = history.checks.reduce((sum, hour) => sum + hour.checks, 0)
  const failures = history.checks.reduce((sum, hour) => sum + hour.failures, 0)
  return (
    <Page title={name} section="/">
      <div class="title">
        <h1>{name}</h1>
        <p>
          <State tone={toneOf(service)}>{health ?? 'not checked'}</State>
          <span class="quiet">
            {since !== undefined && ` since ${clock.text(Date.parse(since))}`} · {type}
            {updates > 0 && ` · ${counted(updates, 'update')}`}
            {muted !== undefined && ` · muted until ${muted === '' ? 'it works' : clock.text(Date.parse(muted))}`}
          </span>
        </p>
      </div>
      {/* Each finding has its own link to acknowledge it. */}
      <Actions actions={actions.filter(([action]) => action !== 'acknowledge')} service={name} />
      <Problems row={service} clock={clock} omit={service.findings?.map(({message}) => message) ?? []} />
      {push !== undefined && (
        <p>
          Its script reports at <code>{push}</code>, and failures at the same address with <code>/fail</code>.
        </p>
      )}

      <TransferList transfers={transfers} />
      <Findings service={service} clock={clock} />

      <section aria-labelledby="history">
        <div class="heading">
          <h2 id="history">History</h2>
          <nav aria-label="Time range" class="switch">
            {(Object.keys(RANGES) as Range[]).map((range) => (
              <a href={`${path}?range=${range}`} aria-current={range === history.range ? 'true' : undefined}>
                {RANGES[range].label}
              </a>
            ))}
          </nav>
        </div>
        <dl class="figures">
          <div>
            <dt>Uptime</dt>
            <dd>{checks === 0 ? '–' : percent(1 - failures / checks)}</dd>
          </div>
          <div>
            <dt>Typical response</dt>
            <dd>{typical(history.responses)}</dd>
          </div>
          <div>
            <dt>Last backup</dt>
            <dd>
              <LastBackup row={service} clock={clock} />
            </dd>
          </div>
          <div>
            <dt>Restore tested</dt>
            <dd>
              {service.restoreTestedAt === undefined ? 'never' : <Ago at={service.restoreTestedAt} clock={clock} />}
              {service.notTestable !== undefined && <small> not testable: {service.notTestable}</small>}
              {service.restoreSeconds !== undefined && <small> took {formatDuration(service.restoreSeconds)}</small>}
            </dd>
          </div>
        </dl>
        <UptimeStrip hours={history.checks} to={clock.now} cells={ms / cellMs} cellMs={cellMs} clock={clock} />
        {history.range === '48h' && <LastChecks checks={history.last} clock={clock} />}
        <ResponseChart service={service} timeZone={clock.timeZone} />
      </section>

      <section aria-labelledby="backups">
        <h2 id="backups">Backups</h2>
        <BackupGaps service={service} />
        {backups.length === 0 && (
          <p class="quiet">
            {service.backup === 'off'
              ? 'No backups: the autopilot file says backup: false.'
              : 'No backups yet. To make one, press “Back up” above.'}
          </p>
        )}
        {backups.length > 0 && <BackupTable service={service} backups={shown} hasFiles={hasFiles} clock={clock} />}
        {older.length > 0 && (
          <details>
            <summary>{older.length} older ones</summary>
            <BackupTable service={service} backups={older} hasFiles={hasFiles} clock={clock} />
          </details>
        )}
      </section>

      <section aria-labelledby="runs">
        <h2 id="runs">Runs</h2>
        {runs.length === 0 ? (
          <p class="quiet">No runs yet.</p>
        ) : (
          <table class="steps">
            <tbody>
              {runs.map((step) => {
                const [tone, word] = stepState(step)
                return (
                  <tr>
                    <td>
                      <State tone={tone}>
                        {step.kind} {word}
                      </State>
                    </td>
                    <td>
                      <a href={`/runs/${step.run}`}>
                        {step.startedAt === undefined ? step.run : <Ago at={step.startedAt} clock={clock} />}
                      </a>
                    </td>
                    <td class="text">{step.outcome === 'ok' ? <code>{step.summary}</code> : step.summary}</td>
                  </tr>
                )
              })}
            </tbody>
          </table>
        )}
      </section>
    </Page>
  )
}

const SHOWN_BACKUPS = 5
const BACKUP_TONES = dictionary<Tone>({verified: 'good', unverified: 'warn'})

interface BackupsProps extends Pick<ServiceDetails, 'backups'>, Pick<ServiceProps, 'hasFiles'> {
  readonly service: ServiceDetails
  readonly clock: PageClock
}

function BackupTable({backups, clock, hasFiles, service: {name}}: BackupsProps) {
  const isReadOnly = useContext(FormKey) === undefined
  const link = (id: string, ...page: readonly string[]): string =>
    `${pathOf(name, ...page)}?${new URLSearchParams({backup: id}).toString()}`
  return (
    <table>
      <thead>
        <tr>
          <th scope="col">Made</th>
          <th scope="col" class="number">
            Size
          </th>
          <th scope="col">State</th>
          <th scope="col" class="wide">
            Stored as
          </th>
          <td />
        </tr>
      </thead>
      <tbody>
        {backups.map(({heldBy, id, sizeBytes, state, time}) => (
          <tr>
            <td>{clock.text(Date.parse(time))}</td>
            <td class="number">{formatSize(sizeBytes)}</td>
            <td>
              <State tone={BACKUP_TONES[state] ?? 'bad'}>{state}</State>
              <Holds heldBy={heldBy} />
            </td>
            <td class="wide">
              <code title={id}>{shortBackupId(id)}</code>
            </td>
            <td class="number">
              {!isReadOnly && (
                <>
                  {hasFiles && (
                    <>
                      <a href={link(id, 'files')}>Files</a> ·{' '}
                    </>
                  )}
                  <a href={link(id, 'do', 'restore')}>Restore</a>
                </>
              )}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}

type Responses = ServiceDetails['history']['responses']

/** Returns the median of the response times, which a few slow responses do not affect. */
function typical(responses: Responses): string {
  const sorted = responses.map(({responseMs}) => responseMs).sort((a, b) => a - b)
  return sorted.length === 0 ? '–' : `${sorted[Math.floor(sorted.length / 2)]} ms`
}

const WIDTH = 1000
const HEIGHT = 200

/** Shows the response times as a static image. A script replaces it by an interactive chart. */
function ResponseChart({service, timeZone}: {readonly service: ServiceDetails; readonly timeZone: string}) {
  const {from, range, responses, to} = service.history
  if (responses.length < 2) return <></>
  const [start, end] = [Date.parse(from), Date.parse(to)]
  const most = Math.max(...responses.map(({responseMs}) => responseMs), 1)
  const points = responses.map(({responseMs, time}) => ({
    x: ((time - start) / (end - start)) * WIDTH,
    y: HEIGHT - (responseMs / most) * HEIGHT * 0.9,
  }))
  return (
    <figure>
      <figcaption class="line">
        <span>Response time</span>
        <output>at most {most} ms</output>
      </figcaption>
      <div
        class="chart"
        data-chart={`/api/v1/services/${encodeURIComponent(service.name)}?range=${range}`}
        data-zone={timeZone}
      >
        <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" aria-hidden="true">
          <path d={line(points, WIDTH / 20)} />
        </svg>
      </div>
    </figure>
  )
}
