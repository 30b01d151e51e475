import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {timeOfRun} from '../../core/settings/run.js'
import type {RollbackPoint, RollbackProvider} from '../../core/settings/update.js'
import {createSnapshot, removeSnapshot, revertToSnapshot, settledSnapshots, type VmSnapshot} from './api/snapshots.js'
import {isLicenseRestriction} from './api/soap.js'
import {findVm, powerOn, type Vm} from './api/vms.js'
import {inSession, type Context} from './context.js'

const PREFIX = 'homelab-update-'
const NAME = /^homelab-update-(\d{8}-\d{6}-[\da-z]{4})$/
const WITHOUT_SNAPSHOT = 'To update without a rollback point, set update.snapshot to false'

/**
 * Returns rollback points based on ESXi snapshots. The snapshots exclude memory, so the guest boots after a rollback.
 */
export function rollbackPoints(context: Context): RollbackProvider {
  const {esxi, settings} = context
  const withSnapshots = async <T>(work: (vm: Vm, snapshots: readonly VmSnapshot[]) => ResultAsync<T, Failure>) =>
    inSession(context, () =>
      safeTry(async function* () {
        const vm = yield* findVm(esxi, settings)
        const snapshots = yield* settledSnapshots(esxi, vm)
        return work(vm, snapshots)
      }),
    )

  return {
    createRollbackPoint: (run) =>
      withSnapshots((vm, snapshots) => {
        const point = pointOf(run)
        if (snapshots.some(({name}) => name === point.id)) return okAsync(point)

        const description = 'The state of this VM before an update. The homelab autopilot removes this snapshot.'
        return createSnapshot(esxi, vm, {name: point.id, description, quiesce: false})
          .map(() => point)
          .mapErr((failed) => (isLicenseRestriction(failed) ? {...failed, hint: WITHOUT_SNAPSHOT} : failed))
      }),
    rollBack: ({id}) =>
      withSnapshots((vm, snapshots) =>
        safeTry(async function* () {
          const snapshot = snapshots.find(({name}) => name === id)
          if (snapshot === undefined) return fail('not-found', `${vm.name} has no snapshot ${id}`)

          yield* revertToSnapshot(esxi, vm, snapshot)
          yield* powerOn(esxi, vm)
          return ok()
        }),
      ),
    rollbackPoints: () =>
      withSnapshots((_, snapshots) => {
        const runs = compact(snapshots.map(({name}) => NAME.exec(name)?.[1]))
        return okAsync(runs.map((run) => pointOf(run)).sort((a, b) => b.time - a.time))
      }),
    deleteRollbackPoint: ({id}) =>
      withSnapshots((vm, snapshots) => {
        const snapshot = snapshots.find(({name}) => name === id)
        return snapshot === undefined ? okAsync() : removeSnapshot(esxi, vm, snapshot)
      }),
  }
}

function pointOf(run: string): RollbackPoint {
  return {id: `${PREFIX}${run}`, run, time: timeOfRun(run)}
}
