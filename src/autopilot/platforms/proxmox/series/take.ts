import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {findGuestsByName, type Guest} from '../../../../domain/guest.js'
import {expiredInSeries, seriesSnapshot} from '../../../../domain/snapshot/series.js'
import {clockOf} from '../../../../domain/time/zone.js'
import type {Pve} from '../../../../repositories/pve.js'
import {SnapshotCreateService} from '../../../../services/snapshot/create.js'
import {SnapshotDeleteService} from '../../../../services/snapshot/delete.js'
import {listSnapshots} from '../../../../services/snapshot/shared.js'
import type {Autopilot} from '../../../core/autopilot.js'
import {ALL_NODES} from '../../../core/settings/monitored.js'
import type {SnapshotSeries} from '../../../core/settings/series.js'
import {guestSelector} from '../../../core/settings/settings.js'
import {isInCluster} from '../../../core/settings/target.js'
import {SERIES_RUN} from '../../../core/state/state.js'
import {checkNoBackupAhead, checkPoolSpace} from './obstacles.js'

const TIMEOUT_MS = 30 * 60_000

/** The snapshot that a series has taken of a guest, and those that it has deleted afterwards. */
interface Rotation {
  readonly taken: string
  readonly deleted: readonly string[]
}

/** Plans the next snapshot of a series. Its name has the time in UTC, in which no hour repeats. */
export function planSeriesSnapshot(pve: Pve, guest: Guest, series: SnapshotSeries, nowMs: number) {
  const request = {...seriesSnapshot(series.name), ram: 'no', automatic: false} as const
  return pve.service(SnapshotCreateService).plan(guest, request, clockOf('UTC')(nowMs / 1000))
}

/**
 * Takes a snapshot of a guest, and then deletes the oldest ones of the series. Fails with `locked` while other work
 * uses the guest, or is about to.
 */
export async function rotateSnapshots(
  autopilot: Autopilot,
  pve: Pve,
  guest: Guest,
  series: SnapshotSeries,
): Promise<Result<Rotation, Failure>> {
  const {installation, settings, state, timing} = autopilot
  const services = servicesOf(autopilot, guest)
  const waitOptions = () => installation.waitOptions(TIMEOUT_MS)
  const rotate = (): ResultAsync<Rotation, Failure> =>
    safeTry(async function* () {
      if (guest.status === 'unknown') {
        return fail('node-offline', `node ${guest.node} is offline`, {details: {node: guest.node}})
      }

      yield* checkIdle(autopilot, services)
      yield* checkNoBackupAhead(pve, guest, settings.timeZone)
      const plan = yield* planSeriesSnapshot(pve, guest, series, timing.now())
      yield* checkPoolSpace(pve, guest)

      // A run that starts now is retried, instead of failing on the guest's lock.
      yield* checkIdle(autopilot, services)
      for (const service of services) yield* state.lock(SERIES_RUN, service)

      const {snapshot: taken} = yield* plan.apply(waitOptions())
      const {snapshots} = yield* listSnapshots(pve, guest)
      const expired = expiredInSeries(snapshots, taken, series.keep).map(({name}) => name)
      if (expired.length === 0) return ok({taken, deleted: []})

      return pve
        .service(SnapshotDeleteService)
        .plan(guest, expired, {force: false, whenMissing: 'ignore'})
        .andThen((deletion) => deletion.apply(waitOptions()))
        .map(({deleted}) => ({taken, deleted}))
        .mapErr(({hint: _, message}): Failure => {
          // Not `locked`, because a retry would take a second snapshot.
          return {kind: 'task-failed', message: `cannot delete its oldest snapshot: ${message}`}
        })
    })

  try {
    return await rotate()
  } finally {
    for (const service of services) state.unlock(SERIES_RUN, service)
  }
}

function servicesOf({settings}: Autopilot, guest: Guest): string[] {
  return settings.services
    .filter((service) => isInCluster(service))
    .filter((service) => {
      const [type, selector] = guestSelector(service)
      return type === guest.type && findGuestsByName([guest], selector).length > 0
    })
    .map(({name}) => name)
}

/** A run goes first even if the service is still waiting for its turn. */
function checkIdle({state}: Autopilot, services: readonly string[]): Result<void, Failure> {
  const updating = state.updating()
  // A new snapshot could keep a guest from leaving its node, or from returning.
  if (updating.has(ALL_NODES)) return fail('locked', 'the nodes are being upgraded')
  if (services.some((service) => updating.has(service))) return fail('locked', 'it is being updated or restored')

  const steps = [...state.activeRuns()].flatMap((run) => services.map((service) => state.step(run, service)))
  return steps.some((step) => step !== undefined && step.state !== 'done')
    ? fail('locked', 'another run is working on it', {details: {reason: 'backup-job'}})
    : ok()
}
