import {dictionary} from '../../../../domain/dictionary.js'
import type {Prose} from '../../../../domain/text/advice.js'
import type {CopyStatus} from '../../../backup/catalog/backup-facts.js'
import {backupVerdict, copyVerdict, healthText, needsAttention} from '../../../backup/catalog/status.js'
import type {ServiceRow} from '../data/facts.js'
import type {PageClock} from '../data/page-clock.js'
import type {ServiceView} from '../data/service-views.js'
import {Text} from './advice.js'
import {Ago, State, toneOfHealth, type Tone} from './indicators.js'

interface StateProps {
  readonly service: ServiceView
  readonly clock: PageClock
}

export const BACKUP_TONES: Readonly<Record<VerdictProps['verdict'], Tone>> = {
  ok: 'good',
  unverified: 'warn',
  stale: 'warn',
  damaged: 'bad',
  missing: 'bad',
  problem: 'bad',
  gone: 'idle',
  off: 'idle',
  paused: 'idle',
}

/** True if the service's row has a warning sign. The overview's headline counts these rows, and its filter shows them. */
export function hasWarningSign(service: ServiceRow): boolean {
  const {certificateWarnings, findings, openWarnings} = service
  return needsAttention(service) || (findings ?? openWarnings ?? certificateWarnings) !== undefined
}

/**
 * Returns the visual style for a service's overall status. It is `good` only if `autopilot status` reports the service
 * as ok.
 */
export function overallTone(service: ServiceView): Tone {
  const {backup, health, power, state, work} = service
  if (state === 'problem') return 'bad'
  if (hasWarningSign(service)) return 'warn'
  if (work !== undefined || service.isStarting) return 'busy'
  if (power === 'stopped') return 'stopped'

  const isUnwatched = health === undefined && (backup === 'off' || backup === 'gone')
  return isUnwatched || health === 'maintenance' || health === 'unknown' || health === 'waiting' ? 'idle' : 'good'
}

export function healthLabel(service: ServiceView): string {
  const {health, isNodeOffline, power} = service
  if (isNodeOffline && health === undefined) return 'node offline'

  // "stopped" would pass for a planned stop.
  const hasFailed = health === 'down' || health === 'failing'
  const isStopped = power === 'stopped' && !hasFailed && !isNodeOffline && !service.isStarting
  return isStopped ? 'stopped' : (healthText(service) ?? 'not monitored')
}

const LABEL_TONES = dictionary<Tone>({starting: 'busy', stopped: 'stopped', unstable: 'warn'})

export function HealthState({service}: Pick<StateProps, 'service'>) {
  const label = healthLabel(service)
  return <State tone={LABEL_TONES[label] ?? toneOfHealth(service.health)}>{label}</State>
}

const WORK_LABELS = dictionary<string>({
  'backup-delete': 'deletion of backups',
  snapshots: 'snapshot',
})

function InProgress({run}: Pick<ServiceRow, 'run'>) {
  return <State tone="busy">{run === undefined ? 'in progress' : <a href={`/runs/${run}`}>in progress</a>}</State>
}

/** Names the work on a service. A backup and a restore test show in their own place instead. */
export function WorkBadge({service: {run, work}}: Pick<StateProps, 'service'>) {
  if (work === undefined || work === 'backup' || work === 'restore-test') return <></>

  const text = `${WORK_LABELS[work] ?? work} in progress`
  return (
    <span class="badge" data-busy="">
      {run === undefined ? text : <a href={`/runs/${run}`}>{text}</a>}
    </span>
  )
}

export function BackupState({clock, service}: StateProps) {
  if (service.work === 'backup') return <InProgress {...service} />
  if (service.state === 'pending') return <State tone="warn">pending</State>
  return <Verdict verdict={backupVerdict(service)} time={service.backupTime} clock={clock} />
}

export function CopyState({clock, copy, service}: StateProps & {readonly copy: CopyStatus}) {
  return <Verdict verdict={copyVerdict(service, copy)} time={copy.createdAt} isOffline={copy.offline} clock={clock} />
}

interface VerdictProps {
  readonly verdict: ReturnType<typeof backupVerdict | typeof copyVerdict>
  readonly time: string | undefined
  readonly isOffline?: true | undefined
  readonly clock: PageClock
}

/** Shows the condition and age of a backup or copy. One that is `ok` shows only its age. */
function Verdict({clock, isOffline, time, verdict}: VerdictProps) {
  const label = verdict === 'gone' ? 'guest deleted' : verdict
  return (
    <State tone={BACKUP_TONES[verdict]}>
      {verdict !== 'ok' && label}
      {verdict !== 'ok' && time !== undefined && ', '}
      {time !== undefined && <Ago at={time} clock={clock} />}
      {isOffline && ', offline'}
    </State>
  )
}

export function RestoreTestState({clock, service}: StateProps) {
  const {backup, restoreTestPartial, restoreTestedAt, testResult} = service
  if (service.work === 'restore-test') return <InProgress {...service} />
  if (testResult === 'skipped' || testResult === 'unconfirmed') return <State tone="idle">{testResult}</State>
  if (restoreTestedAt === undefined) return <State tone="idle">{backup === 'off' ? 'off' : 'never'}</State>
  return (
    <State tone={testResult === 'failed' ? 'bad' : 'good'}>
      {testResult === 'failed' ? 'failed, ' : restoreTestPartial && 'partial, '}
      <Ago at={restoreTestedAt} clock={clock} />
    </State>
  )
}

/**
 * Returns the current problem of a service and its last failed run. Omits messages that the page already shows in its
 * list of backup problems.
 */
export function problemLines({cause, failure, findings = [], problem}: ServiceRow, clock: PageClock): Prose[] {
  const failed = failure && `last ${failure.kind} failed ${clock.at(Date.parse(failure.at))}: ${failure.message}`
  const lines = [cause && `unreachable because of ${cause}`, problem === failure?.message ? undefined : problem, failed]
  return lines.filter((line) => line !== undefined).filter((line) => !findings.some(({message}) => message === line))
}

export function ProblemLines({lines}: {readonly lines: readonly Prose[]}) {
  return (
    <>
      {lines.map((line) => (
        <p class="detail">
          <Text text={line} />
        </p>
      ))}
    </>
  )
}
