import {ok, ResultAsync, safeTry} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Hypervisor} from '../../core/drivers/hypervisor.js'
import {addressOf} from '../../core/programs/remote-host.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {hostUpdater} from '../../updates/hosts.js'
import {domainCapturer} from './capture.js'
import {definitionFile} from './definition.js'
import stopDomain from './stop-domain.sh'
import {domainOf, type Domain} from './virsh.js'

/** Shell scripts that start and stop the libvirt VM named in $1. */
const POWER = {
  start: 'state=$(virsh domstate --domain "$1") || exit; [ "$state" = running ] || virsh start --domain "$1"',
  stop: shellScript([stopDomain]),
}

/**
 * Returns the driver for one libvirt domain. Most commands need only a little of the driver, so the rest is loaded on
 * demand.
 */
export function libvirtGuest(service: ServiceSettings, autopilot: Autopilot): Hypervisor {
  const domain = domainOf(service, autopilot.programs)
  const restorer = () =>
    ResultAsync.fromSafePromise(import('./restorer.js')).map(({domainRestorer}) => domainRestorer(service, autopilot))
  const sandbox = () =>
    ResultAsync.fromSafePromise(import('./sandbox.js')).map(({domainSandbox}) => domainSandbox(service, autopilot))
  return {
    ...domainCapturer(service, autopilot),
    capabilities: {toFolder: true, asNewGuest: true, hasFiles: true},
    guestExists: (backup) => existsWithDisks(domain, backup),
    planRestore: (request) => restorer().andThen((loaded) => loaded.planRestore(request)),
    restore: (request, context) => restorer().andThen((loaded) => loaded.restore(request, context)),
    lastRestore: () => restorer().andThen((loaded) => loaded.lastRestore!()),
    sandbox: {
      scope: `libvirt on ${addressOf(service.host)}`,
      form: 'stream',
      list: (isSelected) => sandbox().andThen((loaded) => loaded.list(isSelected)),
      prepare: () => sandbox().andThen((loaded) => loaded.prepare()),
      restore: (run, data, baseline) => sandbox().andThen((loaded) => loaded.restore(run, data, baseline)),
    },
    power: (change) => domain.host.shell(POWER[change], [domain.name]),
    updater: (update) =>
      ResultAsync.fromSafePromise(import('./snapshots.js')).map(({domainSnapshots}) => {
        const snapshots = update.snapshot ? domainSnapshots(domain) : undefined
        return hostUpdater(service, update, autopilot, autopilot.signal, snapshots)
      }),
  }
}

/** True if a libvirt VM is defined, and every file that its backup contains still exists on the host. */
function existsWithDisks(domain: Domain, {components = []}: Backup): ResultAsync<boolean, Failure> {
  return safeTry(async function* () {
    // Skip the VM's XML definition. It is backed up from a temporary file, so it is normal for that file to be missing.
    const files = components.filter(
      ({leftOut, name}) => leftOut === undefined && name.startsWith('/') && name !== definitionFile(domain.name),
    )
    for (const {name} of files) if ((yield* domain.host.firstExisting([name])) === undefined) return ok(false)
    return domain.exists()
  })
}
