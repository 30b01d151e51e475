import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {PowerChange} from '../../core/drivers/hypervisor.js'
import type {Payload} from '../../core/drivers/payload.js'
import type {RestoreContext, RestoreRequest} from '../../core/drivers/restorer.js'
import type {CaptureContext} from '../../core/drivers/source.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {ProgramUpdate} from '../../core/settings/update.js'
import {hostUpdater} from '../../updates/hosts.js'
import {findVm, powerOn, shutDown} from './api/vms.js'
import {capture, checkVm} from './backup/capture.js'
import {PendingStart} from './backup/pending-start.js'
import {contextOf, inSession} from './context.js'
import {findLimitations} from './limitations.js'
import {planEsxiRestore} from './restore/plan.js'
import {restore} from './restore/restore.js'
import {esxiSandbox} from './restore/sandbox.js'
import {rollbackPoints} from './rollback-points.js'

export type EsxiDriver = ReturnType<typeof esxiDriver>

export function esxiDriver(service: ServiceSettings, autopilot: Autopilot) {
  const context = contextOf(service, autopilot)
  const {esxi, settings} = context
  const run = <T>(work: () => ResultAsync<T, Failure>): ResultAsync<T, Failure> => inSession(context, work)
  const transfer = <T>(work: () => ResultAsync<T, Failure>): ResultAsync<T, Failure> =>
    esxi.session.transfer(() => run(work))
  return {
    check: () => run(() => findVm(esxi, settings).andThen((vm) => checkVm(esxi, vm))).map(() => undefined),
    guestExists: () =>
      run(() => findVm(esxi, settings))
        .map(() => true)
        .orElse((failed) => (failed.kind === 'not-found' ? okAsync(false) : errAsync(failed))),
    capture: <T>(backup: CaptureContext, use: (payload: Payload) => ResultAsync<T, Failure>) =>
      transfer(() => capture(context, backup.run, use)),
    planRestore: (request: RestoreRequest) => run(() => planEsxiRestore(context, request)),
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
