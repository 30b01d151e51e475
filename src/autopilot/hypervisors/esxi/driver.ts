import {errAsync, okAsync} from 'neverthrow'
import type {Autopilot} from '../../autopilot.js'
import type {PowerChange} from '../../catalog/hypervisor.js'
import type {Async, Payload} from '../../catalog/payload.js'
import type {RestoreContext, RestoreRequest} from '../../catalog/restorer.js'
import type {CaptureContext} from '../../catalog/source.js'
import type {ServiceSettings} from '../../settings/settings.js'
import type {ProgramUpdate} from '../../settings/update.js'
import {hostUpdater} from '../../updates/hosts.js'
import {findVm, powerOn, shutDown} from './api/vms.js'
import {capture, checkVm} from './backup/capture.js'
import {PendingStart} from './backup/pending-start.js'
import {contextOf, inSession} from './context.js'
import {findLimitations} from './limitations.js'
import {planRestore} from './restore/plan.js'
import {restore} from './restore/restore.js'
import {esxiSandbox} from './restore/sandbox.js'
import {rollbackPoints} from './rollback-points.js'

export type EsxiDriver = ReturnType<typeof esxiDriver>

export function esxiDriver(service: ServiceSettings, autopilot: Autopilot) {
  const context = contextOf(service, autopilot)
  const {esxi, settings} = context
  const run = <T>(work: () => Async<T>): Async<T> => inSession(context, work)
  const transfer = <T>(work: () => Async<T>): Async<T> => esxi.session.transfer(() => run(work))
  return {
    check: () => run(() => findVm(esxi, settings).andThen((vm) => checkVm(esxi, vm))).map(() => undefined),
    guestExists: () =>
      run(() => findVm(esxi, settings))
        .map(() => true)
        .orElse((failed) => (failed.kind === 'not-found' ? okAsync(false) : errAsync(failed))),
    capture: <T>(backup: CaptureContext, use: (payload: Payload) => Async<T>) =>
      transfer(() => capture(context, backup.run, use)),
    planRestore: (request: RestoreRequest) => run(() => planRestore(context, request)),
    restore: (request: RestoreRequest, attempt: RestoreContext) => transfer(() => restore(context, request, attempt)),
    power: (change: PowerChange) =>
      run(() => findVm(esxi, settings).andThen((vm) => (change === 'start' ? powerOn : shutDown)(esxi, vm))).andThen(
        () => new PendingStart(context).clear(),
      ),
    updater(update: ProgramUpdate) {
      const snapshots = update.snapshot ? rollbackPoints(context) : undefined
      return okAsync(hostUpdater(service, update, autopilot, autopilot.signal, snapshots))
    },
    limitations: () => run(() => findLimitations(context)),
    sandbox: esxiSandbox(context),
  }
}
