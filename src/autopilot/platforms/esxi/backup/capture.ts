import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../../../domain/defined.js'
import {fail, failure, isOutcomeUnknown, type Failure} from '../../../../domain/failure.js'
import {awakeTime} from '../../../../domain/time/clock.js'
import {until} from '../../../../domain/time/until.js'
import type {Payload} from '../../../core/drivers/payload.js'
import type {Captured} from '../../../core/drivers/source.js'
import {inPhase} from '../../../core/programs/progress.js'
import {checkText} from '../../../core/settings/check-outcome.js'
import type {Component} from '../../../core/settings/component.js'
import {Checker} from '../../../monitoring/checks/checker.js'
import type {Esxi} from '../api/client.js'
import {listDatastores} from '../api/datastores.js'
import {readHardware, type Hardware, type VirtualDisk} from '../api/devices.js'
import {FREE_LICENSE, isLicenseRestriction} from '../api/soap.js'
import {findVm, powerOn, refresh, shutDown, type Vm} from '../api/vms.js'
import type {Context} from '../context.js'
import type {SavedDisk} from '../format/archive.js'
import {removeOwnSnapshots, takeSnapshot} from './own-snapshots.js'
import {PendingStart} from './pending-start.js'
import {archiveStream, readConfiguration, readDisks} from './read-vm.js'

const NEEDS_KEYS = 'the VM is encrypted or has a virtual TPM, and its files do not include the encryption keys'
export const PASSTHROUGH_HINT = 'Set backup_mode: shutdown'
const THAW_MS = 120_000
const THAW_PAUSE_MS = 5000

type Use<T> = (payload: Payload) => ResultAsync<T, Failure>

/**
 * Returns a VM's hardware. Fails with `not-supported` if the VM is encrypted or has a TPM, because its backup could not
 * be restored.
 */
export function checkVm(esxi: Esxi, vm: Vm): ResultAsync<Hardware, Failure> {
  return readHardware(esxi, vm.ref).andThen((hardware) =>
    hardware.needsKeys
      ? fail('not-supported', `cannot back up ${vm.name}: ${NEEDS_KEYS}`, {
          hint: 'Back up the files from inside the guest, and set backup: false',
        })
      : ok(hardware),
  )
}

/**
 * Snapshots a VM and passes its tar archive to `use`. Removes the snapshot afterwards, as well as any that killed runs
 * left behind. Returns the failures of `findVm`, `checkVm`, `Esxi.task` and `use`.
 */
export function capture<T>(context: Context, run: string, use: Use<T>): ResultAsync<Captured<T>, Failure> {
  const {esxi, settings} = context
  return safeTry(async function* () {
    const vm = yield* findVm(esxi, settings)
    const wasHealthy = settings.backupMode === 'quiesce' && vm.isRunning && (await findProblem(context)) === undefined
    // Abort if snapshots from earlier backups cannot be removed. Otherwise each backup would add another snapshot to
    // the VM.
    const captured = await removeOwnSnapshots(context, esxi, vm)
      .orElse((failed) => (isLicenseRestriction(failed) ? ok([]) : err(failed)))
      .andThen(() => freezeAndRead(context, vm, run, use))

    const cleaner = esxi.uninterrupted()
    const started = await startAgain(context, cleaner, vm, captured.isErr() && isOutcomeUnknown(captured.error))
    const removed = await inPhase('removing the snapshot', () => removeOwnSnapshots(context, cleaner, vm))
    const frozen = wasHealthy && !esxi.signal?.aborted ? await checkThawed(context) : undefined
    const cleanupFailure = started.isErr() ? started.error : frozen
    if (captured.isErr()) return err(withRestartFailure(captured.error, vm, cleanupFailure))

    const left = removed.match(
      (warnings) => warnings,
      ({message}) => [`the snapshot of this backup may still exist; the next backup will remove it: ${message}`],
    )
    return ok({...captured.value, warnings: [...captured.value.warnings, ...left], ...defined({cleanupFailure})})
  })
}

function freezeAndRead<T>(context: Context, found: Vm, run: string, use: Use<T>): ResultAsync<Captured<T>, Failure> {
  const {esxi, settings} = context
  return safeTry(async function* () {
    const hardware = yield* checkVm(esxi, found)
    const datastores = yield* listDatastores(esxi)
    if (settings.backupMode === 'shutdown' && found.isRunning) {
      yield* new PendingStart(context).set()
      // A guest shutdown cannot be cancelled. After Ctrl-C, wait for it to finish, so that the VM can be started again.
      yield* inPhase('shutting down', () => shutDown(esxi.uninterrupted(), found))
    }

    const vm = yield* refresh(esxi, found)
    const {nvram, vmx} = yield* readConfiguration(esxi, vm, datastores)
    // Snapshot a powered-off VM too. Otherwise the download would lock its disks, and nobody could start it until the
    // backup ends.
    const snapshot = yield* inPhase('taking a snapshot', () => takeSnapshot(context, vm, run)).orElse((failed) =>
      isLicenseRestriction(failed) && !vm.isRunning ? ok(undefined) : err(explainSnapshot(failed, vm, hardware)),
    )
    const frozen = snapshot === undefined ? hardware : yield* readHardware(esxi, snapshot.ref)
    const readChains = () => readDisks(esxi, vmx, frozen.disks, datastores)
    const disks = yield* readChains().mapErr((failed) => explainLock(failed, vm))

    const verify = snapshot === undefined ? () => checkStayedOff(esxi, vm, disks, readChains) : () => okAsync()
    const running = snapshot?.isQuiesced === true ? 'quiesced' : 'crash'
    const consistency = vm.power === 'poweredOff' ? 'offline' : running
    const saved = {datastore: vm.vmx.datastore, consistency, hadTools: found.hasTools, vmx, nvram, disks} as const
    const value = yield* use({stream: archiveStream(esxi, saved, verify)}).mapErr((failed) => explainLock(failed, vm))
    const components = frozen.disks.map((disk) => componentOf(disk, vm))
    return ok({value, components, warnings: snapshot?.warnings ?? []})
  })
}

function componentOf({leftOut, slot}: VirtualDisk, {uuid}: Vm): Component {
  if (leftOut === undefined) return {name: slot, identity: uuid}
  return {name: slot, leftOut: leftOut.reason, remedy: leftOut.remedy}
}

/**
 * Checks that a powered-off VM stayed off during a backup without a snapshot. It compares the content IDs of the VM's
 * disks before and after the backup, because even a brief start changes them.
 */
function checkStayedOff(
  esxi: Esxi,
  vm: Vm,
  before: readonly SavedDisk[],
  readChains: () => ResultAsync<readonly SavedDisk[], Failure>,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const isOff = !(yield* refresh(esxi, vm)).isRunning
    if (isOff && JSON.stringify(yield* readChains()) === JSON.stringify(before)) return ok()
    return fail('conflict', `${vm.name} was started during its backup, so the backup was discarded`, {
      hint: 'Keep the VM powered off until the backup has ended',
    })
  })
}

function explainSnapshot(failed: Failure, {isRunning, name}: Vm, {hasPciPassthrough}: Hardware): Failure {
  if (isLicenseRestriction(failed)) {
    return failure('not-supported', `cannot back up ${name} while it is running: ${FREE_LICENSE}`, {
      hint: 'Shut the VM down, and run the backup again. Monitoring works either way',
    })
  }

  if (!isRunning || !hasPciPassthrough || failed.kind !== 'task-failed') return failed
  return {...failed, hint: `ESXi cannot snapshot a running VM that has a PCI device. ${PASSTHROUGH_HINT}`}
}

function explainLock(failed: Failure, {isRunning}: Vm): Failure {
  if (failed.kind !== 'locked' || failed.hint !== undefined || !isRunning) return failed
  return {
    ...failed,
    hint: 'Some ESXi versions lock the disks of a running VM even after a snapshot. Set backup_mode: shutdown',
  }
}

function withRestartFailure(failed: Failure, {name}: Vm, aftermath: Failure | undefined): Failure {
  if (aftermath === undefined) return failed
  return {...failed, message: `${failed.message}. ${name} may still be stopped: ${aftermath.message}`}
}

/**
 * Starts a VM again if a backup has shut it down.
 * @param mayStillStop true if the VM may still be shutting down. If it is not off yet, the next run starts it instead.
 */
function startAgain(context: Context, esxi: Esxi, vm: Vm, mayStillStop: boolean): ResultAsync<void, Failure> {
  const pending = new PendingStart(context)
  if (!pending.isSet) return okAsync()
  return safeTry(async function* () {
    const {isRunning} = yield* refresh(esxi, vm)
    if (isRunning && mayStillStop) return ok()

    yield* powerOn(esxi, vm)
    return pending.clear()
  })
}

async function findProblem({autopilot, service}: Context): Promise<string | undefined> {
  const {checks = []} = autopilot.settings.monitoring.services.find(({name}) => name === service.name) ?? {}
  const problems = await Promise.all(checks.map((check) => autopilot.part(Checker).probe(check)))
  const found = problems.find((problem) => problem !== undefined && problem.kind !== 'redirected')
  return found && checkText(found)
}

/**
 * Runs the service's health checks after a quiesced snapshot, because quiescing can leave a guest frozen
 * (vmware/open-vm-tools issues 27 and 103).
 */
async function checkThawed(context: Context): Promise<Failure | undefined> {
  const {signal, timing} = context.autopilot
  let problem: string | undefined
  const check = async (): Promise<true | undefined> => {
    problem = await findProblem(context)
    return problem === undefined ? true : undefined
  }

  const deadline = awakeTime(timing) + THAW_MS
  await until<boolean>(check, {clock: timing, deadline, late: () => false, pauseMs: THAW_PAUSE_MS, signal})
  return problem === undefined
    ? undefined
    : failure('check-failed', `the VM is unhealthy after quiescing (freezing its filesystems): ${problem}`)
}
