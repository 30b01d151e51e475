import {homelab, type Prose} from '../../../../domain/text/advice.js'
import {shortList} from '../../../../domain/text/lines.js'
import {formatDuration} from '../../../../domain/time/duration.js'
import type {MissingFiles} from '../../../core/drivers/restorer.js'
import {splitProse} from '../../../core/prose-lines.js'
import {stepRemarks, type RunRow, type StepRow} from '../../../core/runs/history.js'
import type {TransferStatus} from '../../../core/settings/transfer.js'
import {Text} from '../components/advice.js'
import {Findings, toneOfFinding, type OpenFinding} from '../components/findings.js'
import {BackUpAllButton} from '../components/form.js'
import {Ago, capitalized, Meter, NextJobs, runState, State, stepState, type Tone} from '../components/indicators.js'
import {Page} from '../components/layout.js'
import {servicePath} from '../components/links.js'
import {TransferList} from '../components/transfers.js'
import type {ScheduledJob, Facts, RunDetails} from '../data/facts.js'
import type {PageClock} from '../data/page-clock.js'

const MAX_NAMES = 3

interface RunsProps {
  readonly runs: readonly (ReturnType<Facts['runs']>[number] & {readonly names: readonly string[]})[]
  readonly next: readonly ScheduledJob[]
  /** True if the user may read the daemon's log. */
  readonly hasLog: boolean
  readonly clock: PageClock
}

export function RunsPage({clock, hasLog, next, runs}: RunsProps) {
  return (
    <Page title="Runs" section="/runs">
      <div class="title">
        <h1>Runs</h1>
        <BackUpAllButton />
      </div>
      <p class="quiet">
        {runs.length === 0 && 'No runs yet. '}
        <NextJobs jobs={next} clock={clock} />
      </p>
      {hasLog && (
        <p>
          <a href="/log">Daemon log</a>
        </p>
      )}
      {runs.length > 0 && (
        <table>
          <thead>
            <tr>
              <th scope="col">Started</th>
              <td class="wide" />
              <th scope="col">Kind</th>
              <th scope="col">Outcome</th>
              <th scope="col">Services</th>
            </tr>
          </thead>
          <tbody>
            {runs.map((run) => {
              const [tone, word] = runState(run)
              return (
                <tr>
                  <td>
                    <a href={`/runs/${run.run}`}>{clock.text(Date.parse(run.startedAt))}</a>
                  </td>
                  <td class="wide quiet">
                    <Ago at={run.startedAt} clock={clock} />
                  </td>
                  <td>{run.kind}</td>
                  <td>
                    <State tone={tone}>{word}</State>
                  </td>
                  <td class="text">
                    {shortList(run.names, MAX_NAMES)} {run.names.length > 1 && <small>{counts(run)}</small>}
                  </td>
                </tr>
              )
            })}
          </tbody>
        </table>
      )}
    </Page>
  )
}

/** Returns the results of a run as text: `11 ok, 1 failed`. */
function counts({failed, isDiskOffline, ok, open}: RunRow): string {
  const texts = [
    ok > 0 && `${ok} ok`,
    failed > 0 && `${failed} ${isDiskOffline ? 'skipped' : 'failed'}`,
    open > 0 && `${open} open`,
  ]
  return texts.filter((text) => text !== false).join(', ')
}

interface RunProps {
  readonly run: RunDetails
  /** The time of each stored backup by its ID, in ms since 1970. */
  readonly backupTimes: ReadonlyMap<string, number>
  /** The open findings that a backup has reported, or those of a restored service. They say what to do next. */
  readonly findings: readonly OpenFinding[]
  /** The service of each step that has one. Nodes, manual tasks and removed services have no page to link to. */
  readonly serviceOf: ReadonlyMap<string, string>
  readonly transfers: readonly TransferStatus[]
  readonly clock: PageClock
}

export function RunPage({backupTimes, clock, findings, run, serviceOf, transfers}: RunProps) {
  const reported = run.kind === 'backup' ? findings : []
  const [tone, word] = withFindings(runState(run), reported)
  const ended = run.ok + run.failed
  const own = transfers.filter(({name}) => run.active && run.steps.some(({service}) => service === name))
  return (
    <Page title={`Run ${run.run}`} section="/runs">
      <div class="title">
        <h1>{capitalized(run.kind)}</h1>
        <p role="status" data-busy={run.active ? '' : undefined}>
          <State tone={tone}>{word}</State> <span class="quiet">· {counts(run)}</span>
        </p>
      </div>
      <p class="quiet">
        Started {clock.text(Date.parse(run.startedAt))} · <code>{run.run}</code>
      </p>
      {run.active && <Meter fraction={ended / run.steps.length} tone="busy" />}
      <TransferList transfers={own} />
      {run.open > 0 && !run.active && (
        <p class="detail">
          {run.waitsFor ? 'The daemon tries again by itself. To try now' : 'This run was interrupted. To continue it'}:{' '}
          <Text text={homelab`autopilot resume ${run.run}`} />
        </p>
      )}
      <table class="steps">
        <thead>
          <tr>
            <th scope="col">Service</th>
            <th scope="col">Outcome</th>
            <th scope="col" class="number">
              Duration
            </th>
            <th scope="col">Result</th>
          </tr>
        </thead>
        <tbody>
          {run.steps.map((step) => {
            const ofStep = reported.filter(({finding}) => step.result?.findings?.some(({id}) => id === finding.id))
            const [stepTone, outcome] = withFindings(stepState({...step, kind: run.kind}), ofStep)
            const service = serviceOf.get(step.service)
            const backupTime = backupTimes.get(step.summary ?? '')
            return (
              <tr>
                <th scope="row">
                  {service === undefined ? step.service : <a href={servicePath(service)}>{step.service}</a>}
                </th>
                <td>
                  <State tone={stepTone}>{outcome}</State>
                </td>
                <td class="number">{durationOf(step, clock.now)}</td>
                <td class="text">
                  {backupTime === undefined ? (
                    step.summary
                  ) : (
                    <span title={step.summary}>Backup from {clock.dateAndAge(backupTime)}</span>
                  )}
                  {filesPutBack(step)?.problems.map((problem) => (
                    <p>
                      <State tone="bad">
                        Not restored: <Text text={problem} />
                      </State>
                    </p>
                  ))}
                  {[...stepRemarks(step), ...restoreLines(step)].map((text) => (
                    <small>
                      <Text text={text} />
                    </small>
                  ))}
                </td>
              </tr>
            )
          })}
        </tbody>
      </table>
      <Findings findings={findings} isOverview={run.steps.length > 1} clock={clock} />
    </Page>
  )
}

/** A backup is shown as bad for as long as a problem that it has found is open. */
function withFindings([tone, word]: [Tone, string], findings: readonly OpenFinding[]): [Tone, string] {
  return [tone === 'warn' && findings.some(({finding}) => toneOfFinding(finding) === 'bad') ? 'bad' : tone, word]
}

/** Returns the result of a restore of missing files. Until the restore has ended, `missing` holds the requested paths. */
function filesPutBack({result: {missing} = {}}: StepRow): MissingFiles | undefined {
  return missing !== undefined && 'problems' in missing ? missing : undefined
}

/** Returns what the command prints after a restore: where the data is, and how to start, connect or undo it. */
function restoreLines({result = {}}: StepRow): Prose[] {
  const {notes = [], summary = ''} = result
  return splitProse(summary, '\n').filter((line) => line !== '' && !notes.some((note) => String(note) === String(line)))
}

function durationOf({endedAt, outcome, startedAt}: StepRow, now: number): string {
  if (startedAt === undefined) return ''
  if (endedAt === undefined && outcome !== 'started') return ''

  const end = endedAt === undefined ? now : Date.parse(endedAt)
  return formatDuration((end - Date.parse(startedAt)) / 1000)
}
