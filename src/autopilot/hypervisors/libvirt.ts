import {ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import type {Autopilot} from '../autopilot.js'
import type {Hypervisor} from '../catalog/hypervisor.js'
import {CHECK_OFF, DEFINE, DOMAIN_POWER, domainPaths, FREEZE, runVirsh, THAW} from '../programs/libvirt.js'
import type {Programs} from '../programs/program.js'
import type {ServiceSettings} from '../settings/settings.js'
import {fileSource} from '../sources/files.js'
import type {ServiceFiles} from '../sources/kind.js'
import {DomainSnapshots} from '../updates/domains.js'
import {hostUpdater} from '../updates/hosts.js'

/** A libvirt domain is backed up as files: its definition, its disks and its UEFI variables. */
export const domainFiles: ServiceFiles = {
  paths: domainPaths,
  async restorable(service, programs) {
    // Only the definition names the disks. For a deleted domain, that leaves the default folders and `backup_paths`.
    const disks = (await domainPaths(service, programs)).unwrapOr([])
    return ok([...disks, ...(service.restorePaths ?? []), '/etc/libvirt/qemu', '/var/lib/libvirt'])
  },
  foreignHint: ({name}) =>
    `If its disks belong there, add the folder to backup_paths of ${name}. To inspect the backup: --to DIR`,
  hasDiskImages: true,
  freeze: (service, programs) => run(FREEZE, service, programs),
  thaw: (service, programs) => run(THAW, service, programs),
  async beforeRestore(service, programs) {
    return (await run(CHECK_OFF, service, programs)).mapErr(({message}) =>
      failure('refused', `cannot replace the disks of ${service.name}: ${message}`, {
        hint: `Shut it down first: homelab autopilot stop ${service.name}`,
      }),
    )
  },
  afterRestore: (service, programs) => run(DEFINE, service, programs),
}

/** Returns the driver for one libvirt domain. */
export function libvirtGuest(service: ServiceSettings, autopilot: Autopilot): Hypervisor {
  const {programs, signal} = autopilot
  return {
    ...fileSource(service, domainFiles, autopilot),
    isBootable: true,
    power: (change) => new ResultAsync(run(DOMAIN_POWER[change], service, programs)),
    updater(update) {
      const snapshots = update.snapshot ? new DomainSnapshots(service, programs) : undefined
      return okAsync(hostUpdater(service, update, autopilot, signal, snapshots))
    },
  }
}

async function run(script: string, service: ServiceSettings, programs: Programs): Promise<Result<void, Failure>> {
  return (await runVirsh(script, service, programs)).map(() => undefined)
}
