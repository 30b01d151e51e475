import {err, ok, type Result} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {defined} from '../../../../domain/defined.js'
import {dictionary} from '../../../../domain/dictionary.js'
import {failure, type Failure} from '../../../../domain/failure.js'
import type {Prose} from '../../../../domain/text/advice.js'
import {DAY_MS} from '../../../../domain/time/duration.js'
import {nextScheduled} from '../../../../domain/time/schedule.js'
import {backupScheduleOf} from '../../../backup/catalog/next-backup.js'
import {
  clusterFindings,
  failedStep,
  needsAttention,
  serviceStatus,
  type ServiceStatus,
} from '../../../backup/catalog/status.js'
import {testHistory} from '../../../backup/catalog/test-outcome.js'
import type {Autopilot} from '../../../core/autopilot.js'
import {runHistory, runSteps, stepRow, type RunRow, type StepRow} from '../../../core/runs/history.js'
import {Transfers} from '../../../core/runs/transfers.js'
import type {Health} from '../../../core/settings/health.js'
import {isOfService, monitored} from '../../../core/settings/monitored.js'
import type {ProblemEvent, Severity} from '../../../core/settings/notification.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {copyTargets, hasOwnSchedule, scheduleOf, targetsOf, targetNamed} from '../../../core/settings/target.js'
import type {TransferStatus} from '../../../core/settings/transfer.js'
import {STOP} from '../../../core/state/declared-stop.js'
import type {CheckedHour} from '../../../core/state/health-records.js'
import {DELETION_RUN, SERIES_RUN, type RunKind, type ServiceStep} from '../../../core/state/state.js'
import {currentHealth} from '../../../monitoring/current-health.js'
import {healthRows, problemRow, type HealthRow} from '../../../monitoring/health-rows.js'
import {windowEnd} from '../../../monitoring/up-or-down.js'
import {severityOf, titleOf} from '../../../problems/problem.js'
import {isSameSubject, type SubjectKind} from '../../../problems/subject.js'
import {backupRows, type BackupRow} from './backup-rows.js'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const MONTH_MS = 30 * DAY_MS

export type Work = RunKind | typeof DELETION_RUN

/** The state of a service, as printed by `autopilot status` and `autopilot check`. */
export interface ServiceRow extends ServiceStatus, Pick<HealthRow, 'cause' | 'responseMs' | 'uptime'> {
  /** When the service entered its current health state, as an ISO 8601 time. */
  readonly since?: string
  /** ID of the run that is currently working on the service. */
  readonly run?: string
  /** What is being done with the service: the kind of `run`, or work that is no run of the service. */
  readonly work?: Work
  /** The service's latest backup, update or restore test, if that run failed. */
  readonly failure?: LastFailure
}

export interface InfrastructureRow extends HealthRow {
  readonly kind?: SubjectKind | undefined
}

/** An open problem, in the words of its alert. */
interface ProblemRow {
  readonly name: string
  readonly service?: string
  readonly destination?: string
  readonly event: ProblemEvent
  readonly severity: Severity
  readonly title: string
  readonly text: Prose
  readonly nextStep: Prose
  readonly openedAt: string
  readonly isMuted: boolean
}

interface LastFailure {
  readonly kind: string
  readonly at: string
  readonly message: string
}

/** The time ranges that the health charts offer. `cellMs` is the time that one bar covers. */
export const RANGES = {
  '48h': {label: '48 hours', ms: 48 * HOUR_MS, cellMs: HOUR_MS},
  '90d': {label: '90 days', ms: 90 * DAY_MS, cellMs: DAY_MS},
} as const
export type Range = keyof typeof RANGES

export interface ServiceHistory {
  readonly range: Range
  readonly from: string
  readonly to: string
  /** Number of health checks and failures per hour. */
  readonly checks: readonly CheckedHour[]
  /**
   * The most recent health checks. Failed checks have no response time. The list is empty if no check has a response
   * time.
   */
  readonly last: readonly {readonly time: number; readonly responseMs?: number}[]
  /** Average response time for each interval of the chart. */
  readonly responses: readonly {readonly time: number; readonly responseMs: number}[]
}

export interface ServiceDetails extends ServiceRow {
  readonly backups: readonly BackupRow[]
  readonly runs: readonly (StepRow & Pick<RunRow, 'kind' | 'run'>)[]
  readonly history: ServiceHistory
  /** The passed restore tests of the last year, oldest first. `time` is in ms since 1970. */
  readonly restoreTimes: readonly {readonly time: number; readonly seconds: number}[]
  /** The time of the restore test that counts, if it took a screenshot. */
  readonly screenshotAt?: string
  /**
   * Set if the service's alerts are muted. Holds the end of the mute as an ISO 8601 time, or an empty string for "until
   * the service is healthy again".
   */
  readonly muted?: string
}

export interface RunDetails extends RunRow {
  /** True if a process is working on the run. */
  readonly active: boolean
  readonly steps: readonly StepRow[]
}

/** The next run of a scheduled job, such as a backup or a restore test. */
export interface ScheduledJob {
  readonly name: string
  /** When the job is due, in ms since 1970. */
  readonly at: number
}

const MAX_RUNS = 50
const SERVICE_RUNS = 5
const RESTORE_HISTORY_MS = 365 * DAY_MS
const MAX_RESTORE_TESTS = 400
/** Number of individual health checks in the chart: three hours at the default interval. */
const LAST_CHECKS = 180
const RESPONSE_STEP_MS = 5 * MINUTE_MS

/**
 * Reads the recorded state for the pages, the API and the metrics, in the same format as the JSON output of the
 * commands.
 */
export class Facts {
  constructor(private readonly autopilot: Autopilot) {}

  /**
   * Returns the status of the services, those that need attention first.
   * @param name return only this service
   */
  services(name?: string): ServiceRow[] {
    const {catalog, state, testRecord, timing} = this.autopilot
    const services = this.autopilot.settings.services.filter((service) => name === undefined || service.name === name)
    const settings = {...this.autopilot.settings, services}
    const checked = this.health()
    const rows = new Map(healthRows([...checked.values()], this.uptime()).map((row) => [row.name, row]))
    const busy = state.busy()
    return serviceStatus({catalog, settings, state, testRecord}, timing.now(), checked)
      .map((status): ServiceRow => {
        const {cause, responseMs, since: lastChange, uptime} = rows.get(status.name) ?? {}
        // The next check has yet to record a stop or a start.
        const stop = STOP.get(state, status.name)
        const since = (stop && new Date(stop.at).toISOString()) ?? (status.isStarting ? undefined : lastChange)
        const {run, work} = this.workOf(busy.get(status.name))
        const service = services.find((candidate) => candidate.name === status.name)
        const failed = status.problem !== undefined && work === undefined && service && this.failedStep(service)
        const failure = failed ? failureOf(failed) : undefined
        return {...status, ...defined({failure, since, responseMs, uptime, cause, run, work})}
      })
      .sort((a, b) => urgency(b) - urgency(a))
  }

  /** Returns the open problems of the ledger, oldest first. */
  problems(): ProblemRow[] {
    const {ledger} = this.autopilot
    return ledger.open().map((problem) => {
      const {code, nextStep, openedAt, subject, text} = problem
      return {
        name: subject.name,
        ...defined({service: subject.service, destination: subject.destination}),
        event: code,
        severity: severityOf(problem),
        title: titleOf(problem),
        text,
        nextStep,
        openedAt: new Date(openedAt).toISOString(),
        isMuted: ledger.mutedUntil(subject) !== undefined,
      }
    })
  }

  /** Returns the health of nodes, storages, connections and notification channels. */
  infrastructure(): InfrastructureRow[] {
    const {fileProblem, ledger} = this.autopilot
    const others = [...this.health().values()].filter((item) => !isOfService(item))
    // Health checks do not cover everything, for example broken channels and what `homelab doctor` finds.
    const unchecked = ledger
      .open()
      .filter(({subject}) => subject.service === undefined && subject.kind !== 'finding')
      .filter(({subject}) => !others.some((item) => isSameSubject(item, subject)))
    const problems = unchecked.map((problem) => ({...problemRow(problem), kind: problem.subject.kind}))
    const audited = clusterFindings(this.autopilot).map(({code, kind, message, openedAt}): HealthRow => ({
      name: kind === 'guest-disk-full' ? 'disk of a guest' : `backup audit: ${code}`,
      state: 'warning',
      since: openedAt,
      problem: message,
    }))
    // A health record holds plain text, but the problem of the config file suggests a command.
    const kinds = new Map(others.map(({kind, name}) => [name, kind]))
    const checked = healthRows(others, this.uptime())
      .map((row) => ({...row, kind: kinds.get(row.name)}))
      .map((row) => (fileProblem && row.kind === 'file' ? {...row, problem: fileProblem} : row))
    return [...problems, ...audited, ...checked]
  }

  /** Returns the status, backups, runs and health history of a service. Fails with `not-found` if there is no such service. */
  service(name: string, range: Range): Result<ServiceDetails, Failure> {
    const [row] = this.services(name)
    if (row === undefined) return err(failure('not-found', `service "${name}" not found`))

    const {health, settings, state, timing} = this.autopilot
    const service = settings.services.find((candidate) => candidate.name === name)!
    const to = timing.now()
    const {ms} = RANGES[range]
    const from = to - ms
    const checks = health.hours(name, from - (from % HOUR_MS))
    const responses =
      range === '48h'
        ? health.responses(name, from, RESPONSE_STEP_MS)
        : checks.flatMap(({responseMs, time}) => (responseMs === undefined ? [] : [{time, responseMs}]))
    return ok({
      ...row,
      ...(row.isMuted && {muted: row.mutedUntil ?? ''}),
      backups: backupRows(this.autopilot, service),
      runs: state.stepsOf(name, SERVICE_RUNS).map((step) => ({run: step.run, kind: step.kind, ...stepRow(step)})),
      restoreTimes: this.restoreTimes(name),
      ...defined({screenshotAt: this.screenshot(name)?.testedAt}),
      history: {
        range,
        from: new Date(from).toISOString(),
        to: new Date(to).toISOString(),
        checks,
        responses,
        last: responses.length === 0 ? [] : health.checks(name, LAST_CHECKS),
      },
    })
  }

  /** Returns the PNG file of a Proxmox guest's test. An earlier test's picture is never shown next to a later result. */
  screenshot(name: string): {readonly file: string; readonly testedAt: string} | undefined {
    const {settings, testRecord} = this.autopilot
    const service = settings.services.find((candidate) => candidate.name === name)
    const test = service && testHistory(this.autopilot, service).current?.recorded
    const file = test && testRecord?.screenshotFile(test)
    return test === undefined || file === undefined ? undefined : {file, testedAt: test.testedAt}
  }

  /** @param holder what holds the lock of a service */
  private workOf(holder: string | undefined): {run?: string; work?: Work | undefined} {
    if (holder === undefined || holder === DELETION_RUN || holder === SERIES_RUN) return {work: holder}
    return {run: holder, work: this.autopilot.state.runs(1, holder)[0]?.kind}
  }

  private failedStep(service: ServiceSettings): ReturnType<typeof failedStep> {
    const {current} = testHistory(this.autopilot, service)
    return failedStep(this.autopilot.state, service) ?? (current?.result === 'failed' ? current.step : undefined)
  }

  private restoreTimes(service: string): ServiceDetails['restoreTimes'] {
    const {state, timing} = this.autopilot
    const times = []
    for (const {outcome, result, startedAt = 0} of state.stepsOf(service, MAX_RESTORE_TESTS, ['restore-test'])) {
      if (outcome === 'ok' && result?.seconds !== undefined) times.push({time: startedAt, seconds: result.seconds})
    }

    return times.filter(({time}) => time >= timing.now() - RESTORE_HISTORY_MS).sort((a, b) => a.time - b.time)
  }

  /** Returns the maintenance windows that are open now. `endsAt` is in ms since 1970. */
  openWindows(): {readonly services?: readonly string[]; readonly endsAt: number}[] {
    const {settings, timing} = this.autopilot
    return settings.monitoring.maintenance.flatMap((window) => {
      const endsAt = windowEnd(window, timing.now(), settings.timeZone)
      return endsAt === undefined ? [] : [{...window, endsAt}]
    })
  }

  /** Returns the next run of each scheduled job, the earliest first. */
  nextJobs(): ScheduledJob[] {
    const {settings, timing} = this.autopilot
    const {copies, restoreTests, services, timeZone, updates} = settings
    const backedUp = services.filter((service) => service.backup)
    const jobs = [
      backedUp.length > 0 && {name: 'restore test', schedule: restoreTests.schedule},
      services.some(({update}) => update !== undefined) && {
        name: updates.mode === 'apply' ? 'update' : 'update check',
        schedule: updates.schedule,
      },
      ...(this.autopilot.settings.snapshotSeries ?? []).map(({name, schedule}) => ({
        name: `snapshots ${name}`,
        schedule,
      })),
    ]
    const backups = new Map(
      backedUp.map((service) => [service, backupScheduleOf(this.autopilot, service, timing.now())]),
    )
    const nextTime = (schedule: string) => (nextScheduled(schedule, timing.now() / 1000, timeZone) ?? Infinity) * 1000
    const nextBackup = (group: readonly ServiceSettings[]): number =>
      Math.min(...group.map((service) => backups.get(service)?.nextAt ?? Infinity))
    const groupOf = (service: ServiceSettings): string => {
      const job = backups.get(service)?.job
      return job === undefined ? `schedule ${scheduleOf(settings, service)}` : `job ${job}`
    }

    return [
      ...[...Map.groupBy(backedUp, groupOf)].map(([key, group]) => {
        if (key.startsWith('job')) return {name: `backup by ${key}`, at: nextBackup(group)}

        const names = hasOwnSchedule(settings, group[0]!) ? ` of ${group.map(({name}) => name).join(', ')}` : ''
        return {name: `backup${names}`, at: nextBackup(group)}
      }),
      ...compact(jobs).map(({name, schedule}) => ({name, at: schedule === undefined ? Infinity : nextTime(schedule)})),
      // A copy destination without its own schedule receives each backup right after the backup is made.
      ...copies
        .filter(({isPaused}) => !isPaused)
        .flatMap((copy) => {
          const copied = copyTargets({copies: [copy]}, backedUp).map(({service}) => service)
          const at = copy.schedule === undefined ? nextBackup(copied) : nextTime(copy.schedule)
          return copied.length === 0 ? [] : [{name: `copy to ${copy.name}`, at}]
        }),
    ]
      .filter(({at}) => Number.isFinite(at))
      .sort((a, b) => a.at - b.at)
  }

  runs(limit = MAX_RUNS): (RunRow & {readonly active: boolean})[] {
    const active = this.autopilot.state.activeRuns()
    return runHistory(this.autopilot.state, limit).map((row) => ({...row, active: active.has(row.run)}))
  }

  /** Returns a run with its steps. Fails with `not-found` if there is no such run. */
  run(id: string): Result<RunDetails, Failure> {
    const {state} = this.autopilot
    return runSteps(state, id).andThen((steps) => {
      const [run] = runHistory(state, 1, id)
      if (run === undefined) return err(failure('not-found', `run "${id}" not found`))
      return ok({...run, active: state.activeRuns().has(id), steps})
    })
  }

  /** Returns the creation time of each backup that a job run may mention, by backup ID, in ms since 1970. */
  backupTimes({steps}: RunDetails): Map<string, number> {
    const {catalog, settings} = this.autopilot
    const names = new Set(steps.map(({service}) => targetNamed(settings, service)?.service.name))
    const targets = settings.services
      .filter(({name}) => names.has(name))
      .flatMap((service) => targetsOf(settings, service))
    return new Map(targets.flatMap((target) => catalog.replicas(target)).map(({receipt}) => [receipt.id, receipt.time]))
  }

  /**
   * Returns the progress of the transfers in all processes.
   * @param service return only the transfers of this service, including its copies
   */
  transfers(service?: string): TransferStatus[] {
    const all = this.autopilot.part(Transfers).all()
    const {settings} = this.autopilot
    return all.filter(({name}) => service === undefined || targetNamed(settings, name)?.service.name === service)
  }

  private health(): Map<string, Health> {
    const {fileProblem, health, settings, timing} = this.autopilot
    const now = timing.now()
    const current = currentHealth(health.last().values(), settings.monitoring, now)
    if (!fileProblem) return current

    // Show a broken config file as down immediately, so that the dashboard agrees with `autopilot status`.
    const file = monitored('file', settings.file)
    const recorded = current.get(file.name)
    const since = recorded?.problem === undefined ? now : recorded.since
    return current.set(file.name, {
      ...file,
      state: 'down',
      problem: String(fileProblem),
      since,
      checkedAt: now,
      count: 0,
    })
  }

  /** Returns the uptime of each monitored item in the last 30 days, as a fraction from 0 to 1. */
  private uptime(): Map<string, number> {
    const now = this.autopilot.timing.now()
    return this.autopilot.health.uptime(now - MONTH_MS, now)
  }
}

function failureOf({endedAt, kind, result, run, startedAt = 0, state}: ServiceStep): LastFailure {
  const message = state === 'done' ? String(result?.message) : `run ${run} has not finished`
  return {kind, at: new Date(endedAt ?? startedAt).toISOString(), message}
}

const URGENCY = dictionary<number>({down: 4, failing: 3, unreachable: 2})

function urgency(row: ServiceRow): number {
  return (needsAttention(row) ? 1 : 0) + (URGENCY[row.health ?? ''] ?? 0)
}
