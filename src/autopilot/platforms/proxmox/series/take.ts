import {err, ok, okAsync, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, failure, hasReason, type Failure} from '../../../../domain/failure.js'
import {findGuestsByName, guestNameOrId, type Guest} from '../../../../domain/guest.js'
import {expiredInSeries, overdueInSeries, seriesSnapshot, takenBetween} from '../../../../domain/snapshot/series.js'
import type {Snapshot} from '../../../../domain/snapshot/snapshot.js'
import {clockOf} from '../../../../domain/time/zone.js'
import {GuestRepository} from '../../../../repositories/guest/guests.js'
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
import {isUnchanged, STOPPED, stoppedKey} from './unchanged.js'

const TIMEOUT_MS = 30 * 60_000

/** What a round has done with one guest. */
export interface Rotation {
  readonly guest: string
  readonly vmid: number
  /** The new snapshot. Absent if the guest has not run since its last one. */
  readonly taken?: string
  readonly deleted: readonly string[]
}

interface GuestTurn {
  readonly autopilot: Autopilot
  readonly pve: Pve
  readonly guest: Guest
  readonly series: SnapshotSeries
  /** When the round began, in ms since 1970. */
  readonly startedAt: number
  /** Called with the result, also if overdue snapshots were deleted without a new one. */
  readonly report: (rotation: Rotation) => void
}

export function rotationText({deleted, guest, taken}: Rotation): string {
  const names = deleted.join(', ')
  if (taken !== undefined) return `took ${taken} of ${guest}${names === '' ? '' : `, deleted ${names}`}`
  return names === '' ? `${guest} has not run since its last snapshot` : `deleted the overdue ${names} of ${guest}`
}

/** Plans the next snapshot of a series. Its name has the time in UTC, in which no hour repeats. */
export function planSeriesSnapshot(pve: Pve, guest: Guest, series: SnapshotSeries, nowMs: number) {
  const request = {...seriesSnapshot(series.name), ram: 'no', automatic: false} as const
  return pve.service(SnapshotCreateService).plan(guest, request, clockOf('UTC')(nowMs / 1000))
}

/**
 * Takes a snapshot of a guest, and then deletes the oldest ones of the series. Fails with `locked` while other work
 * uses the guest, or is about to. On a nearly full storage, it only deletes overdue ones, and fails with `no-capacity`.
 */
export async function rotateSnapshots(turn: GuestTurn): Promise<Result<Rotation, Failure>> {
  const {autopilot, guest} = turn
  if (guest.status === 'unknown') {
    return fail('node-offline', `node ${guest.node} is offline`, {details: {node: guest.node}})
  }

  const services = servicesOf(autopilot, guest)
  try {
    return await rotate(turn, services).andTee(turn.report)
  } finally {
    for (const service of services) autopilot.state.unlock(SERIES_RUN, service)
  }
}

function rotate(turn: GuestTurn, services: readonly string[]): ResultAsync<Rotation, Failure> {
  const {autopilot, guest, pve, report, series, startedAt} = turn
  const {installation, settings, state, timing} = autopilot
  const named = {guest: guestNameOrId(guest), vmid: guest.vmid}
  const status = () => pve.repository(GuestRepository).status(guest).unwrapOr('unknown')
  const key = stoppedKey(series.name, guest)
  return safeTry(async function* () {
    const until = pve.serverClock.now()
    const set = yield* listSnapshots(pve, guest)
    // An attempt that was interrupted, or lost its reply, may have taken the snapshot of this round.
    let taken = takenBetween(set.snapshots, series.name, startedAt, timing.now())
    const stopped = STOPPED.get(state, key)
    if (taken === undefined && stopped !== undefined && (await isUnchanged(pve, guest, set, stopped))) {
      STOPPED.set(state, key, {...stopped, until})
      return ok({...named, deleted: []})
    }

    STOPPED.delete(state, key)
    yield* checkIdle(autopilot, services)
    yield* checkNoBackupAhead(pve, guest, settings.timeZone)
    const plan = taken === undefined ? yield* planSeriesSnapshot(pve, guest, series, timing.now()) : undefined
    const space = plan === undefined ? ok() : await checkPoolSpace(pve, guest)
    if (space.isErr() && !hasReason(space.error, ['storage-full'])) return err(space.error)

    // A run that starts now is retried, instead of failing on the guest's lock.
    yield* checkIdle(autopilot, services)
    for (const service of services) yield* state.lock(SERIES_RUN, service)

    if (space.isErr()) {
      // Old snapshots hold on to every block that the guest overwrites, until the pool stops all of its guests.
      const deleted = yield* deleteSnapshots(
        turn,
        overdueInSeries(set.snapshots, series, timing.now(), settings.timeZone),
      )
      if (deleted.length > 0) report({...named, deleted})
      return err({...space.error, message: `${space.error.message}, so the series only deletes overdue snapshots`})
    }

    taken ??= (yield* plan!.apply(installation.waitOptions(TIMEOUT_MS))).snapshot
    const wasStopped = plan !== undefined && !set.running && (await status()) === 'stopped'
    if (wasStopped) STOPPED.set(state, key, {snapshot: taken, node: guest.node, until})

    const {snapshots} = yield* listSnapshots(pve, guest)
    return ok({...named, taken, deleted: yield* deleteSnapshots(turn, expiredInSeries(snapshots, taken, series.keep))})
  })
}

function deleteSnapshots(
  {autopilot, guest, pve}: GuestTurn,
  snapshots: readonly Snapshot[],
): ResultAsync<readonly string[], Failure> {
  if (snapshots.length === 0) return okAsync([])

  const names = snapshots.map(({name}) => name)
  return pve
    .service(SnapshotDeleteService)
    .plan(guest, names, {force: false, whenMissing: 'ignore'})
    .andThen((deletion) => deletion.apply(autopilot.installation.waitOptions(TIMEOUT_MS)))
    .map(({deleted}) => deleted)
    .mapErr(({kind, message}) => failure(kind, `cannot delete its oldest snapshot: ${message}`))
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
