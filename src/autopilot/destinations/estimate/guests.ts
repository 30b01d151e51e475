import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {runIn} from '../../../domain/backup/autopilot-mark.js'
import type {Failure} from '../../../domain/failure.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import {backupsOf, firstBackupOfGuest} from '../../../services/backup/owners.js'
import {resolveGuest} from '../../../services/lookup/guests.js'
import type {Inventory} from '../../../services/lookup/inventory.js'
import {Service} from '../../../services/service.js'
import {ASSUMED_CHANGE, type StorageNeed} from '../../backup/catalog/forecast.js'
import {guestSelector, type ServiceSettings} from '../../core/settings/settings.js'

/**
 * Assumed ratio of backup size to disk size for a guest without backups, whose disk usage and compressibility are
 * unknown.
 */
export const ASSUMED_RATIO = 0.5

interface GuestNeed {
  readonly node: string
  readonly need: StorageNeed
  /** The number of backups that the autopilot has made. */
  readonly existing: number
}

/** Estimates the storage for backups of guests from the sizes of existing backups. */
export class GuestSizes extends Service {
  private readonly inventory = this.pve.service(BackupInventoryService)

  private guestList: ReturnType<Inventory['current']> | undefined
  private all: ReturnType<BackupInventoryService['list']> | undefined

  read(service: ServiceSettings): ResultAsync<GuestNeed, Failure> {
    // With many guests, listing all guests and backups once is much faster than one request per guest.
    this.guestList ??= this.cluster.current({})
    this.all ??= this.inventory.list()
    const {all, guestList, pve} = this
    return safeTry(async function* () {
      const {guests} = yield* await guestList
      const guest = yield* resolveGuest(guests, ...guestSelector(service))
      const backups = backupsOf((yield* all).backups, [guest])
      // Ignore backups on a Proxmox Backup Server, because it reports the size of the disks instead of the space used.
      const measured = backups.filter(({format = '', sizeBytes = 0}) => sizeBytes > 1 && !format.startsWith('pbs'))
      const newest = (await firstBackupOfGuest(pve, guest, measured))?.backup
      const sizeBytes = guest.diskUsedBytes ?? guest.diskBytes ?? 0
      const backupBytes = newest?.sizeBytes ?? sizeBytes * ASSUMED_RATIO
      return ok<GuestNeed>({
        node: guest.node,
        existing: backups.filter(({notes}) => runIn(notes, service.name) !== undefined).length,
        need: {sizeBytes, backupBytes, changedBytes: backupBytes * ASSUMED_CHANGE.guests, changes: 'assumed'},
      })
    })
  }
}
