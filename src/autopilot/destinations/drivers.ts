import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import {failAsync, type Failure} from '../../domain/failure.js'
import type {Autopilot} from '../core/autopilot.js'
import {isSameAddress} from '../core/backup-folder.js'
import type {Destination} from '../core/drivers/destination.js'
import type {Drivers, Source, RestoreDemand, UncoveredData, Unrestorable} from '../core/drivers/source.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {pausedDestination, sharedDestination, targetsBefore, type BackupTarget} from '../core/settings/target.js'
import {confined} from '../platforms/files/confinement/confinement.js'
import {kindOf} from '../platforms/service-kinds.js'
import {uncoveredData} from '../platforms/uncovered.js'
import {archiveFolder} from './archive/destination.js'
import type {DestinationKind} from './kind.js'
import {proxmoxStorage} from './proxmox/destination.js'
import {resticRepository} from './restic/destination.js'

/** All destination drivers. The first one that matches a destination's settings is used. */
const DESTINATIONS: readonly DestinationKind[] = [proxmoxStorage, resticRepository, archiveFolder]

/** Provides the built-in drivers for backup sources and backup destinations. */
export class BuiltInDrivers implements Drivers {
  constructor(private readonly autopilot: Autopilot) {}

  source(service: ServiceSettings): Source {
    return kindOf(service).source(service, confined(this.autopilot, service))
  }

  destination(target: BackupTarget): ResultAsync<Destination, Failure> {
    const kind = destinationKind(target)
    if (kind !== undefined) {
      const opened = okAsync().andThen(() => this.open(kind, target))
      return target.destination.isPaused ? opened.map((destination) => readOnly(destination, target)) : opened
    }

    return failAsync('config-invalid', 'no folder is configured for file backups', {
      hint: `Set backup.root in ${this.autopilot.settings.file}, e.g. /mnt/backups`,
    })
  }

  async unrestorable(demands: readonly RestoreDemand[]): Promise<readonly Unrestorable[] | undefined> {
    const {unrestorableGuests} = await import('../platforms/proxmox/restore-access.js')
    return unrestorableGuests(this.autopilot, demands)
  }

  uncovered(services: readonly ServiceSettings[]): Promise<readonly UncoveredData[]> {
    return uncoveredData(this.autopilot.settings.services, this.autopilot.programs, services)
  }

  private open(kind: DestinationKind, target: BackupTarget): ResultAsync<Destination, Failure> {
    return kind.open(target, this.autopilot).map((destination) => ({
      ...(target.destination.isImmutable ? withoutDeletion(destination, target) : destination),
      // Refuse to write if two configured destinations have the same address. The usual check for duplicate
      // destinations compares their backups, so it misses destinations that are still empty.
      begin: (label, options) => {
        const same = targetsBefore(this.autopilot.settings, target).find(
          (other) =>
            destinationKind(other) === kind && isSameAddress(kind.addressOf?.(target), kind.addressOf?.(other)),
        )
        return same === undefined ? destination.begin(label, options) : errAsync(sharedDestination(target, same))
      },
    }))
  }
}

function withoutDeletion({reclaim: _reclaim, ...destination}: Destination, target: BackupTarget): Destination {
  return {
    ...destination,
    delete: () => failAsync('refused', `${target.destination.name} is immutable, so nothing is deleted there`),
  }
}

/** Every route to a destination passes its driver, so this also stops a caller that has not skipped a paused one. */
function readOnly(
  {deletionProbe: _probe, reclaim: _reclaim, ...readable}: Destination,
  target: BackupTarget,
): Destination {
  const refuse = () => errAsync(pausedDestination(target.destination))
  return {...readable, begin: refuse, delete: refuse}
}

function destinationKind(target: BackupTarget): DestinationKind | undefined {
  return DESTINATIONS.find((candidate) => candidate.matches(target))
}
