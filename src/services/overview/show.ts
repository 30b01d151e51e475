import {ResultAsync} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import type {Backup} from '../../domain/backup/backup.js'
import {defined} from '../../domain/defined.js'
import {listGuestDisks, type GuestDisk} from '../../domain/device/disks.js'
import {nicsOf, type GuestNic} from '../../domain/device/nics.js'
import type {Failure} from '../../domain/failure.js'
import {difference, readConfig, readConfigValue, type ConfigValues} from '../../domain/guest-config/config.js'
import {pendingMark, settingKeys, type GuestSettings} from '../../domain/guest-config/pending.js'
import type {Guest, GuestStatus, GuestType} from '../../domain/guest.js'
import {reportedOrConfigured, type GuestInterface} from '../../domain/guest/address.js'
import {listedFileSystems, writableFileSystems, type FileSystemUse} from '../../domain/guest/file-systems.js'
import {isUserName} from '../../domain/guest/hosts.js'
import type {Snapshot} from '../../domain/snapshot/snapshot.js'
import type {CloudImage} from '../../domain/template/image-catalog.js'
import {loginUser} from '../../domain/template/login-user.js'
import type {Prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {AgentRepository} from '../../repositories/guest/agent.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import {SnapshotRepository} from '../../repositories/guest/snapshots.js'
import {BackupInventoryService, skippedBackupsText} from '../backup/find.js'
import {firstOwnBackup} from '../backup/owners.js'
import type {PendingValue} from '../guest-config/config.js'
import {addressFields, AddressService} from '../guest/addresses.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {GuestService} from '../lookup/guests.js'
import {within} from '../operation/within.js'
import {Service} from '../service.js'

/** Each detail is absent if it could not be read in time. */
interface GuestDetails {
  /** The main address. */
  readonly address?: string
  readonly ipAddresses?: readonly string[]
  /** The user that has the guest's SSH keys. */
  readonly user?: string
  readonly disks?: readonly GuestDisk[]
  readonly nics?: readonly GuestNic[]
  /** The options that the next start will change. `config` already has their new values. */
  readonly pending?: readonly PendingValue[]
  /** Only of running guests. For a container, Proxmox VE reports only the root file system. */
  readonly fileSystems?: readonly FileSystemUse[]
  /** Oldest first. */
  readonly snapshots?: readonly Snapshot[]
  /** False only if all storages could be read. */
  readonly hasBackups?: boolean
  /** Why some backup storages were not asked. */
  readonly backupsSkipped?: Prose
  readonly lastBackup?: Pick<Backup, 'storage' | 'volume'> & {
    readonly createdAt: string
    /** Set if it could not be checked that the backup belongs to this guest, and not to an earlier one with its VMID. */
    readonly unverified?: true
  }
}

/** A guest with its details, its configuration, and the digest of the configuration file. */
export type ShownGuest = Guest & GuestDetails & {readonly config: ConfigValues; readonly digest?: string}

type Images = Readonly<Record<string, CloudImage>>

/** A silent guest agent or a sleeping NAS must not hold up the rest. */
const DETAIL_TIMEOUT_MS = 2000

/** Shows one guest. It is separate from `GuestService` so that `vm list` does not load the configuration parser. */
export class ShowGuestService extends Service {
  private readonly names = this.pve.service(GuestService)

  /**
   * The current state of a guest, and its configuration in readable form, with flags as booleans and hidden secrets.
   * Fails only if the guest, its status or its configuration cannot be read.
   * @param images the user's own images, for their default users
   */
  show(type: GuestType | undefined, nameOrId: string, images?: Images): ResultAsync<ShownGuest, Failure> {
    return this.names.find(type, nameOrId).andThen((found) =>
      followingMigration(this.cluster, found, (listed) =>
        ResultAsync.combine([this.guests.config(listed), this.guests.status(listed)] as const).map(
          async ([fields, status]) => {
            const guest = {...listed, status: status as GuestStatus}
            return {
              ...guest,
              ...(await this.details(guest, fields, images)),
              config: readConfig(guest.type, fields),
              ...(typeof fields.digest === 'string' && {digest: fields.digest}),
            }
          },
        ),
      ),
    )
  }

  private async details(
    guest: Guest,
    config: Readonly<Record<string, unknown>>,
    images?: Images,
  ): Promise<GuestDetails> {
    const interfaces = guest.status === 'running' ? ifQuick(this.pve.service(AddressService).ask(guest)) : undefined
    const [reported, fileSystems, settings, snapshotSet, inventory, permissions = {}] = await Promise.all([
      interfaces,
      interfaces && ifQuick(ResultAsync.fromSafePromise(this.fileSystems(guest, interfaces))),
      ifQuick(this.pve.repository(ConfigRepository).settings(guest)),
      ifQuick(this.pve.repository(SnapshotRepository).list(guest)),
      ifQuick(this.pve.service(BackupInventoryService).listWithHidden({}, [guest])),
      ifQuick(this.pve.repository(AccessRepository).permissions()),
    ])
    const addresses = reportedOrConfigured(guest.type, settings?.now ?? config, reported)
    const {hasBackups, lastBackup} = inventory ? await this.lastBackup(guest, config, inventory.backups) : {}
    // Proxmox VE silently omits the storages that the login may not see.
    const skipped = inventory?.unseen.find(({isSkipped}) => isSkipped)
    const isComplete = inventory?.unseen.length === 0 && hasPrivilege(permissions, '/storage', 'Datastore.Audit')
    const user = loginUser(guest.type, config, images)
    return defined({
      ...addressFields(addresses),
      user: user !== undefined && isUserName(user) ? user : undefined,
      disks: settings && listGuestDisks(guest.type, settings),
      nics: settings && nicsOf(guest.type, settings),
      pending: settings && pendingValues(guest.type, settings),
      fileSystems,
      snapshots: snapshotSet?.snapshots,
      hasBackups: hasBackups || isComplete ? hasBackups : undefined,
      backupsSkipped: skipped && skippedBackupsText(skipped),
      lastBackup,
    })
  }

  /** @param listed the backups with the guest's VMID, newest first */
  private async lastBackup(
    {type}: Guest,
    config: Readonly<Record<string, unknown>>,
    listed: readonly Backup[],
  ): Promise<Pick<GuestDetails, 'hasBackups' | 'lastBackup'>> {
    const regular = listed.filter(({safetyCopy}) => !safetyCopy)
    const safetyCopies = listed.filter(({safetyCopy}) => safetyCopy)
    const own = await firstOwnBackup(this.pve, {type, config}, [...regular, ...safetyCopies], DETAIL_TIMEOUT_MS)
    if (own === undefined) return {hasBackups: false}
    if (own.backup.safetyCopy) return {hasBackups: true}
    // The time ran out among the backups of another guest, so this one is probably that guest's too.
    if (own.unverified?.kind === 'timeout' && own.backup !== regular[0]) return {}

    const {storage, time, volume} = own.backup
    return {hasBackups: true, lastBackup: {createdAt: time, storage, volume, ...(own.unverified && {unverified: true})}}
  }

  private async fileSystems(
    guest: Guest,
    interfaces: Promise<GuestInterface[] | undefined>,
  ): Promise<FileSystemUse[] | undefined> {
    if (guest.type === 'lxc') return listedFileSystems(guest)
    // The agent handles one request at a time, and both need the same privilege. So ask only after its first answer.
    if (guest.lock === 'backup' || (await interfaces) === undefined) return undefined

    const answer = this.pve.repository(AgentRepository).query(guest, 'get-fsinfo')
    return answer.map(writableFileSystems).unwrapOr(undefined)
  }
}

function pendingValues(type: GuestType, settings: GuestSettings): PendingValue[] {
  const keys = settingKeys(settings).filter((key) => pendingMark(settings, key) !== undefined)
  return keys.sort(naturalOrder).map((key) => {
    const now = readConfigValue(type, key, settings.now[key])
    const next = readConfigValue(type, key, settings.next[key])
    const {after, before} = difference(key, now, next)
    return defined({key, value: before, pending: after, deleted: next === undefined})
  })
}

function ifQuick<T>(request: ResultAsync<T, Failure>): Promise<T | undefined> {
  return within(request, DETAIL_TIMEOUT_MS).unwrapOr(undefined)
}
