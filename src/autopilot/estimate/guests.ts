import {err, ok, type Result} from 'neverthrow'
import {ASSUMED_CHANGE, schedulePositions, replacedByShare, type StorageNeed} from '../catalog/forecast.js'
import {runIn} from '../../domain/backup/autopilot-mark.js'
import {guestSelector, type ServiceSettings} from '../settings/settings.js'
import type {Failure} from '../../domain/failure.js'
import {BackupInventoryService} from '../../services/backup/find.js'
import {resolveGuest} from '../../services/lookup/guests.js'
import type {Inventory} from '../../services/lookup/inventory.js'
import {Service} from '../../services/service.js'

/**
 * Assumed ratio of backup size to disk size for a guest without backups, whose disk usage and compressibility are
 * unknown.
 */
const ASSUMED_RATIO = 0.5

export interface GuestNeed {
  readonly node: string
  readonly need: StorageNeed
  /** Times of the backups that the autopilot has made, in ms since 1970. */
  readonly times: readonly number[]
}

/** Estimates the storage for backups of guests from the sizes of existing backups. */
export class GuestSizes extends Service {
  private readonly inventory = this.pve.service(BackupInventoryService)

  private guestList: ReturnType<Inventory['current']> | undefined
  private all: ReturnType<BackupInventoryService['list']> | undefined

  async read(service: ServiceSettings, intervalMs: number): Promise<Result<GuestNeed, Failure>> {
    // With many guests, listing all guests and backups once is much faster than one request per guest.
    this.guestList ??= this.cluster.current({})
    this.all ??= this.inventory.list()
    const guest = (await this.guestList).andThen(({guests}) => resolveGuest(guests, ...guestSelector(service)))
    if (guest.isErr()) return err(guest.error)
    const listed = await this.all
    if (listed.isErr()) return err(listed.error)
    const backups = listed.value.backups.filter(({vmid}) => vmid === guest.value.vmid).reverse()
    const times = backups.flatMap(({notes, time}) => (runIn(notes, service.name) === undefined ? [] : Date.parse(time)))
    // Ignore backups on a Proxmox Backup Server, because it reports the size of the disks instead of the space used.
    const archives = backups.filter(({format = '', sizeBytes = 0}) => sizeBytes > 1 && !format.startsWith('pbs'))
    const places = schedulePositions(
      archives.map(({time}) => Date.parse(time)),
      intervalMs,
    )
    const {diskBytes = 0, diskUsedBytes} = guest.value
    const sizeBytes = diskUsedBytes ?? diskBytes
    const [first, last] = [archives[0]?.sizeBytes, archives.at(-1)?.sizeBytes]
    const archiveBytes = last ?? sizeBytes * ASSUMED_RATIO
    const distance = places.at(-1) ?? 0
    const growth = distance === 0 ? 0 : (archiveBytes - (first ?? archiveBytes)) / distance
    // Count the backup intervals (days, for a daily schedule) between the autopilot's first and latest backup of this
    // guest.
    const place = Math.max(0, schedulePositions(times, intervalMs).at(-1) ?? 0)
    return ok({
      node: guest.value.node,
      times,
      need: {
        sizeBytes,
        changes: 'assumed',
        place,
        archiveBytes,
        archiveGrowth: growth,
        chunkBytes: archiveBytes,
        chunkGrowth: growth,
        replaced: replacedByShare(ASSUMED_CHANGE.guests, archiveBytes),
      },
    })
  }
}
