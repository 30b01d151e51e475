import {err, errAsync, ok, okAsync, Result, ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {guestsOfJob, type BackupJob} from '../../domain/job/job.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {parseCalendarEvent} from '../../domain/time/calendar-event.js'
import {isTimeZone} from '../../domain/time/zone.js'
import {zonedNextRuns, zonedText} from '../../domain/time/zoned-run.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {Service} from '../service.js'
import {findJob, viewOf, type JobView} from './jobs.js'
import {badSchedule} from './request.js'

/** A planned run of a job. */
export interface PlannedRun {
  /** ISO 8601 UTC. */
  readonly at: string
  /** Local time with the offset from UTC; absent if the nodes' time zone is unknown. */
  readonly localTime?: string
  readonly timeZone?: string
  /** The job's ID; absent when testing a schedule. */
  readonly job?: string
  readonly schedule: string
  /** The nodes in this time zone; absent if all nodes are in one. */
  readonly nodes?: readonly string[]
  readonly storage?: string
  readonly saves?: Pick<JobView, 'all' | 'exclude' | 'guests' | 'node' | 'pool'>
}

interface NextQuery {
  /** IDs of jobs; if empty, all enabled jobs. */
  readonly ids: readonly string[]
  /** Ignore the jobs, and test this schedule. */
  readonly schedule?: string
  readonly count: number
}

/** Calculates the next runs of backup jobs. Each node backs up its own guests, in its own time zone. */
export class JobNextService extends Service {
  private readonly jobs = this.pve.repository(JobRepository)
  private readonly nodes = this.pve.repository(NodeRepository)

  next(query: NextQuery): ResultAsync<PlannedRun[], Failure> {
    return ResultAsync.combine([
      query.schedule === undefined ? this.jobs.list() : okAsync<BackupJob[], Failure>([]),
      this.cluster.resources(),
    ]).andThen(([jobs, {guests, nodes}]) => {
      const chosen = choose(jobs, query)
      if (chosen.isErr()) return errAsync(chosen.error)

      const online = nodes.filter(({status}) => status !== 'offline').map(({node}) => node)
      return new ResultAsync(this.plan(chosen.value, guests, online, query.count))
    })
  }

  /** The time zones in which the job's schedule is read. Offline and unreadable nodes are left out. */
  async zonesOf(job: Pick<BackupJob, 'node'>): Promise<string[]> {
    const {nodes} = await this.cluster.resources().unwrapOr({nodes: []})
    const running = nodes.filter(({node, status}) => status === 'online' && node === (job.node ?? node))
    const zones = await this.zones(running.map(({node}) => node))
    return [...new Set(zones.values())]
  }

  private async plan(
    jobs: readonly Entry[],
    guests: readonly Guest[],
    nodes: readonly string[],
    count: number,
  ): Promise<Result<PlannedRun[], Failure>> {
    const zones = await this.zones(nodes)
    const names = new Set(zones.values())
    const [zone] = names
    const runs: PlannedRun[] = []
    const requested = new Map<string, Result<number[], Failure>>()
    for (const {job, schedule} of jobs) {
      if (names.size > 1) {
        const found = inEachZone(schedule, job, guests, zones, this.clock.now() / 1000, count)
        if (found.isErr()) return err(found.error)

        runs.push(...found.value.map((run) => ({...run, ...aboutJob(job, guests)})))
        continue
      }

      // With a single time zone the server can calculate the runs.
      const times = requested.get(schedule) ?? (await this.jobs.analyze(schedule, this.clock.now() / 1000, count))
      requested.set(schedule, times)
      if (times.isErr()) return err(times.error)

      runs.push(...times.value.map((at) => ({...runAt(at, schedule, zone), ...aboutJob(job, guests)})))
    }

    return ok(runs.sort((a, b) => naturalOrder(a.at, b.at) || naturalOrder(a.job, b.job)).slice(0, count))
  }

  /** Time zones by node. Nodes on which the login lacks Sys.Audit are omitted. */
  private async zones(nodes: readonly string[]): Promise<Map<string, string>> {
    const reported = await Promise.all(
      nodes.map(async (node) => [node, (await this.nodes.timeZone(node)).unwrapOr(undefined)] as const),
    )
    return new Map(reported.filter((pair): pair is [string, string] => pair[1] !== undefined && isTimeZone(pair[1])))
  }
}

interface Entry {
  readonly job?: BackupJob
  readonly schedule: string
}

function choose(jobs: readonly BackupJob[], {ids, schedule}: NextQuery): Result<Entry[], Failure> {
  if (schedule !== undefined) {
    const event = parseCalendarEvent(schedule)
    return event.isOk() ? ok([{schedule}]) : err(badSchedule(schedule, event.error))
  }

  const chosen =
    ids.length > 0 ? Result.combine(ids.map((id) => findJob(jobs, id))) : ok(jobs.filter(({enabled}) => enabled))
  return chosen.map((all) => all.flatMap((job) => (job.schedule === undefined ? [] : [{job, schedule: job.schedule}])))
}

function inEachZone(
  schedule: string,
  job: BackupJob | undefined,
  guests: readonly Guest[],
  zones: ReadonlyMap<string, string>,
  now: number,
  count: number,
): Result<PlannedRun[], Failure> {
  const event = parseCalendarEvent(schedule)
  if (event.isErr()) return err(badSchedule(schedule, event.error))

  const own = new Set(job === undefined ? [] : guestsOfJob(job, guests).map(({node}) => node))
  const byZone = new Map<string, string[]>()
  for (const [node, zone] of zones) {
    if (own.size === 0 || own.has(node)) byZone.set(zone, [...(byZone.get(zone) ?? []), node])
  }

  return ok(
    [...byZone].flatMap(([zone, nodes]) =>
      zonedNextRuns(event.value, now, zone, count).map((at) => ({...runAt(at, schedule, zone), nodes})),
    ),
  )
}

function runAt(at: number, schedule: string, timeZone: string | undefined): PlannedRun {
  return {
    at: new Date(at * 1000).toISOString().replace('.000Z', 'Z'),
    ...(timeZone !== undefined && {localTime: zonedText(at, timeZone), timeZone}),
    schedule,
  }
}

function aboutJob(job: BackupJob | undefined, guests: readonly Guest[]): Partial<PlannedRun> {
  if (job === undefined) return {}

  const {all, exclude, guests: named, node, pool} = viewOf(job, guests)
  return defined({
    job: job.id,
    storage: job.storage,
    saves: {all, exclude, ...defined({guests: named, node, pool})},
  })
}
