import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Limitation} from '../../core/settings/limitation.js'
import type {Esxi} from './api/client.js'
import {readHardware, type Hardware} from './api/devices.js'
import {FREE_LICENSE} from './api/soap.js'
import {findVm, NO_TOOLS_HINT, type Vm} from './api/vms.js'
import {PASSTHROUGH_HINT} from './backup/capture.js'
import type {Context} from './context.js'

/**
 * Returns the features that will not work for a VM, without changing anything. Fails like `findVm` and `readHardware`.
 */
export function findLimitations(context: Context): ResultAsync<readonly Limitation[], Failure> {
  const {esxi, settings} = context
  return safeTry(async function* () {
    const vm = yield* findVm(esxi, settings)
    if (await hasFreeLicense(esxi)) return ok(ofFreeLicense(vm))
    return ok(vm.isRunning ? ofRunningVm(context, vm, yield* readHardware(esxi, vm.ref)) : [])
  })
}

/**
 * Guesses from the edition name whether the host has the free ESXi license, whose API is read-only. Jobs do not rely on
 * this guess: they attempt the write, and handle the API's error.
 */
async function hasFreeLicense(esxi: Esxi): Promise<boolean> {
  const read = await esxi.manager('licenseManager').andThen((manager) => esxi.properties(manager, ['licenses']))
  const licenses = read.unwrapOr(undefined)?.get('licenses')?.all() ?? []
  return licenses.some(
    (license) =>
      /^esxBasic/i.test(license.textAt('editionKey') ?? '') || /Hypervisor/.test(license.textAt('name') ?? ''),
  )
}

function ofFreeLicense({isRunning}: Vm): Limitation[] {
  const limitation = (feature: Limitation['feature'], consequence: string, remedy: string): Limitation => ({
    feature,
    text: `${FREE_LICENSE}, so ${consequence}`,
    remedy,
  })
  const offOnly = 'Shut the VM down for its backups, or set backup: false'
  return [
    ...(isRunning ? [limitation('backup', 'a running VM cannot be backed up', offOnly)] : []),
    limitation(
      'power',
      'start and stop do not work for this VM',
      'To start or stop the VM, use the ESXi Host Client. Backups work while the VM is off',
    ),
    limitation(
      'restore',
      'backups cannot be restored directly to this ESXi host',
      'Restore with --to DIR, and upload the files to the ESXi host',
    ),
    limitation('restore-test', 'restore tests do not work', 'Set restore_testing: {enabled: false} for this service'),
    limitation(
      'rollback',
      'updates cannot be rolled back',
      'To update without a rollback point, set update.snapshot to false',
    ),
  ]
}

function ofRunningVm({settings}: Context, {hasTools}: Vm, {hasPciPassthrough}: Hardware): Limitation[] {
  const isShutDown = settings.backupMode === 'shutdown'
  const found: Limitation[] = []
  if (hasPciPassthrough) {
    const text = 'ESXi cannot snapshot a running VM that uses a PCI device of the host'
    if (!isShutDown) found.push({feature: 'backup', text, remedy: PASSTHROUGH_HINT})

    found.push({feature: 'rollback', text, remedy: 'To update without a rollback point, set update.snapshot to false'})
  }

  if (!hasTools) {
    const text = 'without VMware Tools, the guest can be neither shut down nor quiesced'
    found.push({feature: isShutDown ? 'backup' : 'power', text, remedy: NO_TOOLS_HINT})
  }

  return found
}
