import type {HealthState} from '../../../src/autopilot/core/settings/health.js'
import {monitored} from '../../../src/autopilot/core/settings/monitored.js'
import type {Database} from '../../../src/autopilot/core/state/database.js'
import {dice} from '../placement/random-clusters.js'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS

const SURROUNDINGS = (['internet', 'api', 'quorum'] as const).map((kind) => monitored(kind))

export interface PastService {
  readonly name: string
  /** The typical response time; absent if nothing responds. */
  readonly responseMs?: number
  readonly state?: HealthState
  readonly problem?: string
  /** The times of outages, in hours ago. */
  readonly outages?: readonly number[]
  /** The size of each nightly backup; absent if the service has no backups. */
  readonly sizeBytes?: number
}

/** Writes what an autopilot would have recorded of services: each check for two days, hours for 90 days, and a run each night. */
export function recordPast(database: Database, services: readonly PastService[], now: number, nights = 14): void {
  const {next} = dice(7)
  const isNight = (time: number): boolean => new Date(time).getUTCHours() < 6
  const responseAt = (usual: number, time: number): number =>
    Math.round(usual * (isNight(time) ? 0.8 : 1) * (0.85 + 0.3 * next() + (next() < 0.01 ? 2 : 0)))
  database.transaction(() => {
    for (const [index, {name, outages = [], problem, responseMs, state = 'up'}] of services.entries()) {
      const id = index + 1
      const subject = SURROUNDINGS.find((other) => other.name === name) ?? monitored('service', name)
      const since = now - (state === 'up' ? 12 * DAY_MS : 25 * MINUTE_MS)
      database.run(
        `insert into health (id, kind, key, state, since, checked_at, count, problem, response_ms)
          values (?, ?, ?, ?, ?, ?, 0, ?, ?)`,
        ...[
          id,
          subject.kind,
          subject.key,
          state,
          since,
          now - 20_000,
          problem ?? null,
          state === 'up' ? (responseMs ?? null) : null,
        ],
      )
      const hour = now - (now % HOUR_MS)
      for (let ago = 90 * 24; ago >= 0; ago--) {
        const time = hour - ago * HOUR_MS
        const failures = outages.includes(ago) ? 20 : 0
        const sum = responseMs === undefined ? 0 : responseAt(responseMs, time) * (60 - failures)
        database.run('insert into hours values (?, ?, 60, ?, ?)', time, id, failures, sum)
      }

      if (responseMs === undefined) continue

      for (let time = now - 2 * DAY_MS; time < now; time += MINUTE_MS) {
        const isOut = outages.includes((hour - (time - (time % HOUR_MS))) / HOUR_MS) && time % HOUR_MS < 20 * MINUTE_MS
        database.run('insert into results values (?, ?, ?)', time, id, isOut ? null : responseAt(responseMs, time))
      }
    }

    for (let night = nights; night > 0; night--) {
      const started =
        now - (now % DAY_MS) - (night - 1) * DAY_MS + 3.5 * HOUR_MS - (now % DAY_MS < 4 * HOUR_MS ? DAY_MS : 0)
      const run = `${new Date(started).toISOString().slice(0, 19).replaceAll(/[-:]/g, '').replace('T', '-')}-past`
      database.run(
        'insert into runs (id, kind, started_at, ended_at) values (?, ?, ?, ?)',
        run,
        'backup',
        started,
        started + HOUR_MS,
      )
      for (const [index, {name, sizeBytes}] of services.entries()) {
        if (sizeBytes === undefined) continue

        const [start, end] = [started + index * 2 * MINUTE_MS, started + (index * 2 + 1.6) * MINUTE_MS]
        const backup = `nas:backup/${name}-${run}.tar.zst`
        const size = Math.round(sizeBytes * (1 - night / 200))
        database.run(
          `insert into steps (run, service, state, started_at, ended_at, outcome, result)
            values (?, ?, 'done', ?, ?, 'ok', ?)`,
          ...[run, name, start, end, JSON.stringify({backup, sizeBytes: size})],
        )
      }
    }
  })
}
