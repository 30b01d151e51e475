import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import {timeOfRun} from '../../core/settings/run.js'
import type {RollbackPoint, RollbackProvider} from '../../core/settings/update.js'
import {FEATURES, type PluginHost} from './host.js'

const SNAPSHOT = /^homelab-(\d{8}-\d{6}-[0-9a-z]{4})$/

/**
 * Creates pre-update snapshots of a guest and rolls back to them, through a hypervisor plugin. Snapshots that the
 * autopilot did not create are never touched.
 */
export function pluginSnapshots(host: PluginHost, guest: string): RollbackProvider {
  const list = (): ResultAsync<string[], Failure> => host.call('snapshots', {guest}).map(({snapshots}) => snapshots)
  const exists = (snapshot: string): ResultAsync<boolean, Failure> => list().map((names) => names.includes(snapshot))

  return {
    async createRollbackPoint(run): Promise<Result<RollbackPoint, Failure>> {
      const point = rollbackPoint(run)
      const snapshot = point.id
      return safeTry(async function* () {
        yield* host
          .require(FEATURES.rollback, 'roll back updates')
          .mapErr((failed) => ({...failed, hint: 'To update without a rollback point, set update.snapshot to false'}))
        // Replace a snapshot left by an interrupted attempt, because it may cover only some disks. This is safe, since
        // the update has not started yet.
        if (yield* exists(snapshot)) yield* host.call('snapshot_delete', {guest, snapshot})

        yield* host.call('snapshot_create', {guest, snapshot})
        yield* host.confirm(yield* exists(snapshot), 'snapshot_create', `${snapshot} does not exist`)
        return ok(point)
      })
    },

    rollBack: async ({id: snapshot}) =>
      host.call('snapshot_revert', {guest, snapshot}).andThen(() => host.power(guest, 'start')),

    rollbackPoints: async () =>
      list().map((names) =>
        compact(names.map((name) => SNAPSHOT.exec(name)?.[1]))
          .map((run) => rollbackPoint(run))
          .sort((a, b) => b.time - a.time),
      ),

    deleteRollbackPoint: async ({id: snapshot}) =>
      host
        .call('snapshot_delete', {guest, snapshot})
        .andThen(() => exists(snapshot))
        .andThen((remains) => host.confirm(!remains, 'snapshot_delete', `${snapshot} still exists`)),
  }
}

function rollbackPoint(run: string): RollbackPoint {
  return {id: `homelab-${run}`, run, time: timeOfRun(run)}
}
