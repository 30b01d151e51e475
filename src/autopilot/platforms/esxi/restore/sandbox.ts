import {randomUUID} from 'node:crypto'
import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {fail, failAsync, failure, type Failure} from '../../../../domain/failure.js'
import {warnOnFailure} from '../../../../domain/minor-failure.js'
import {notTestable} from '../../../backup/catalog/test-outcome.js'
import type {Sandbox, TestGuest} from '../../../core/drivers/restorer.js'
import {Esxi} from '../api/client.js'
import {findInDatastoreRoots, formatPath} from '../api/datastores.js'
import {readHardware} from '../api/devices.js'
import {listVms, powerOff, powerOn, refresh, register, unregister, type Vm} from '../api/vms.js'
import {inSession, type Context} from '../context.js'
import {restoredVmx} from '../format/restored-vmx.js'
import {deleteUpload, uploadVm} from './upload.js'

const PREFIX = 'homelab-test-'
const FOLDER = /^homelab-test-(\d{8}-\d{6}-[\da-z]{4})-[\w.-]+$/
const MAX_NAME_LENGTH = 80
const NO_PROGRAMS = 'the autopilot cannot run programs in ESXi VMs'
const BOOT_MS = 600_000
/** How long a restore test waits for a sign of booting if the VM is not expected to run VMware Tools. */
const RUN_MS = 180_000

/** Extracts the run ID from the name of a restore test's folder. Returns undefined for other folders. */
export function testRunOf(folder: string): string | undefined {
  return FOLDER.exec(folder)?.[1]
}

/**
 * Returns the sandbox that tests backups on an ESXi host, by booting them as VMs without network cards or host devices.
 * An interrupted test can leave a folder without a VM, so `list` searches the datastores for folders.
 */
export function esxiSandbox(context: Context): Pick<Sandbox, 'list' | 'prepare' | 'restore'> {
  const {esxi, service} = context
  return {
    list: (isSelected) =>
      inSession(context, () => findInDatastoreRoots(esxi, `${PREFIX}*`)).map((found) => {
        const folders = [...new Set(found.map(({path}) => path))]
        const selected = folders.filter((folder) => {
          const run = testRunOf(folder)
          return run !== undefined && isSelected(run)
        })
        return selected.map((folder) => testGuest(context, folder, false))
      }),
    prepare: () => okAsync({silent: NO_PROGRAMS}),
    restore(run, data) {
      const folder = `${PREFIX}${run}-${service.name}`.slice(0, MAX_NAME_LENGTH)
      const identity = {name: folder, uuid: randomUUID(), network: 'none'} as const
      const create = () =>
        safeTry(async function* () {
          const {dropped, saved, vmx} = yield* uploadVm(context, {
            data,
            folder,
            configure: (vm, disks) => restoredVmx(vm.vmx, disks, identity),
          }).mapErr((failed) => (failed.kind === 'check-failed' || isBadDisk(failed) ? failed : notTestable(failed)))
          const guest = {...testGuest(context, folder, saved.hadTools), lacks: dropped}
          const registered = await register(esxi, vmx, folder)
          if (registered.isErr()) {
            warnOnFailure(
              await guest.delete(),
              `delete the test folder ${folder} on ${esxi.name}`,
              context.autopilot.installation,
            )
          }

          return registered.map(() => guest)
        })
      return esxi.session.transfer(() => inSession(context, create))
    },
  }
}

/** True if the ESXi host could not read an uploaded virtual disk, which means that the backup is faulty. */
function isBadDisk({details, kind}: Failure): boolean {
  return kind === 'task-failed' && details?.fault !== undefined
}

/**
 * Returns an object that controls a test VM.
 * @param expectsTools true if VMware Tools were running when the backup was made
 */
function testGuest(context: Context, folder: string, expectsTools: boolean): TestGuest {
  const {esxi} = context
  const registered = (client: Esxi): ResultAsync<readonly Vm[], Failure> =>
    listVms(client).map(({vms}) => vms.filter(({vmx}) => vmx.path.startsWith(`${folder}/`)))
  const withVm = <T>(work: (vm: Vm) => ResultAsync<T, Failure>): ResultAsync<T, Failure> =>
    inSession(context, () =>
      registered(esxi).andThen(([vm]) =>
        vm ? work(vm) : fail('not-found', `the test VM in ${folder} is not registered`),
      ),
    )

  return {
    name: folder,
    label: `${folder} (on ${esxi.name})`,
    isolate: () => withVm((vm) => checkIsolated(esxi, vm, folder)),
    start: () => withVm((vm) => powerOn(esxi, vm)).map(() => undefined),
    watch: (signal) => withVm((vm) => watchBoot(new Esxi(esxi.session, signal), vm, expectsTools)),
    execute: () => failAsync('not-supported', NO_PROGRAMS),
    delete: () =>
      inSession(context, () =>
        safeTry(async function* () {
          const steady = esxi.uninterrupted()
          for (const vm of yield* registered(steady)) {
            yield* powerOff(steady, vm)
            yield* unregister(steady, vm)
          }

          return deleteUpload(steady, folder)
        }),
      ),
  }
}

/**
 * Checks that the VM of a restore test is isolated. Network cards and host devices were already removed from its `.vmx`
 * file. In case one was missed, this asks the ESXi host which devices the VM really has.
 */
function checkIsolated(esxi: Esxi, vm: Vm, folder: string): ResultAsync<void, Failure> {
  return readHardware(esxi, vm.ref).andThen(({connections, disks}) => {
    const foreign = disks.filter(({file, leftOut}) => leftOut !== undefined || file?.path.split('/')[0] !== folder)
    const found = [...connections, ...foreign.map(({file, slot}) => (file === undefined ? slot : formatPath(file)))]
    return found.length === 0 ? ok() : fail('refused', `the test VM is not isolated: it has ${found.join(', ')}`)
  })
}

function watchBoot(esxi: Esxi, vm: Vm, expectsTools: boolean): ResultAsync<string, Failure> {
  const late = 'VMware Tools have not started within 10 minutes, although they ran in the original VM'
  const poll = (): ResultAsync<string | undefined, Failure> =>
    refresh(esxi, vm).andThen(({hasTools, isRunning}) => {
      if (!isRunning) return fail('check-failed', 'the VM stopped after it was started')
      return ok(hasTools ? 'VMware Tools are running' : undefined)
    })
  return esxi.waitFor(expectsTools ? BOOT_MS : RUN_MS, late, poll).orElse((failed) => {
    if (failed.kind !== 'timeout') return err(failed)
    if (expectsTools) return fail('check-failed', late)

    // A test VM that merely stays powered on has not passed, because a VM without an operating system stays on too.
    const message = `the VM was restored and ran for ${RUN_MS / 60_000} minutes, but showed no sign that it has booted`
    return err(notTestable(failure('check-failed', message, {hint: 'Install VMware Tools in the VM'})))
  })
}
