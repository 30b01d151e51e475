import {ok, safeTry} from 'neverthrow'
import {serviceIn} from '../../../domain/backup/autopilot-mark.js'
import type {Backup} from '../../../domain/backup/backup.js'
import type {ClusterResources, ClusterStatus} from '../../../domain/cluster/resources.js'
import type {Guest} from '../../../domain/guest.js'
import type {StorageDefinition} from '../../../domain/storage/definition.js'
import {AccessRepository} from '../../../repositories/access/access.js'
import type {Pve} from '../../../repositories/pve.js'
import {StorageRepository} from '../../../repositories/storage/storages.js'
import {Visibility} from '../../../services/access/visibility.js'
import {BackupInventoryService, isBackupOf, type BackupInventory, type Owner} from '../../../services/backup/find.js'
import {GuestService, resolveGuest} from '../../../services/lookup/guests.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {StorageCheck} from '../../../services/storage/check.js'
import type {Async} from '../../catalog/payload.js'
import {guestSelector, type ServiceSettings} from '../../settings/settings.js'

/** Caches a cluster's API responses, separately for each batch of operations. */
class Batches {
  readonly reads = new WeakMap<object, ClusterReads>()
}

/**
 * Caches the cluster's API responses and failures during one pass over all services. Operations that change something
 * do not share this cache, because they need current data.
 */
export class ClusterReads {
  readonly #answers = new Map<string, unknown>()

  private constructor(private readonly pve: Pve) {}

  /**
   * Returns the cache of cluster requests that a batch of operations shares, such as one pass over all services.
   * @param batch identifies the batch. If omitted, returns a new cache for a single operation.
   */
  static of(pve: Pve, batch?: object): ClusterReads {
    if (batch === undefined) return new ClusterReads(pve)
    const batches = pve.service(Batches).reads
    const reads = batches.get(batch) ?? new ClusterReads(pve)
    batches.set(batch, reads)
    return reads
  }

  /**
   * Finds the guest of a service. When several guests are looked up, the cluster's guest list is cached to save
   * requests. Returns the failures of `GuestService.find`.
   */
  guest(service: ServiceSettings): Async<Guest> {
    const {pve} = this
    const [type, selector] = guestSelector(service)
    const key = `guest ${type} ${selector}`
    if (this.#isFirst('guest', key)) return this.#once(key, () => pve.service(GuestService).find(type, selector))
    const resources = this.#once('guests', () => pve.repository(Inventory).current({}))
    return resources.andThen(({guests}) => {
      const found = resolveGuest(guests, type, selector)
      return found.isOk()
        ? found
        : this.#once(key, () => pve.service(Visibility).explain<Guest>(found.error, guests.length))
    })
  }

  resources(): Async<ClusterResources> {
    return this.#once('resources', () => this.pve.repository(Inventory).resources())
  }

  status(): Async<ClusterStatus> {
    return this.#once('status', () => this.pve.repository(Inventory).status())
  }

  definitions(): Async<readonly StorageDefinition[]> {
    return this.#once('definitions', () => this.pve.repository(StorageRepository).list())
  }

  /** Returns the definition of a storage, or undefined if the login may not read it. */
  async definition(name: string): Promise<StorageDefinition | undefined> {
    const definitions = await this.definitions().unwrapOr([])
    return definitions.find(({storage}) => storage === name)
  }

  /**
   * True if the Proxmox user or API token is allowed to turn off vzdump's pruning of old backups. This needs the
   * Datastore.Allocate privilege (docs/proxmox/backups.md, "Pruning").
   */
  async mayKeepAll(storage: string): Promise<boolean> {
    const privileges = await this.privileges(`/storage/${storage}`).unwrapOr<string[]>([])
    return privileges.includes('Datastore.Allocate')
  }

  /** Returns the privileges that the Proxmox user or API token has on an ACL path. */
  privileges(path: string): Async<string[]> {
    const read = this.#once(`permissions ${path}`, () => this.pve.repository(AccessRepository).permissions(path))
    return read.map((permissions) => Object.keys(permissions[path] ?? {}))
  }

  /** Checks that a node can write backups to a storage. Fails like `StorageCheck.require`. */
  checkStorage(node: string, storage: string): Async<unknown> {
    return this.#once(`check ${node} ${storage}`, () =>
      this.pve.service(StorageCheck).require({node, storage, content: 'backup'}),
    )
  }

  /**
   * Lists the backups whose notes name a service, whatever their VMID.
   * @param storage by default, all storages
   */
  markedBackups(service: ServiceSettings, storage?: string): Async<BackupInventory> {
    const listed = this.#once(`marked ${storage ?? ''}`, () =>
      this.pve
        .service(BackupInventoryService)
        .list(storage === undefined ? {} : {storages: [storage]})
        .map(({backups, unseen}) => ({byService: groupByService(backups), unseen})),
    )
    return listed.map(({byService, unseen}) => ({backups: byService.get(service.name) ?? [], unseen}))
  }

  /**
   * Lists a guest's backups on a storage. May omit backups whose notes lack the service name.
   * The first call queries just one guest, to test quickly that the storage responds. Calls for other guests share one
   * listing of the whole storage if possible.
   */
  guestBackups(service: ServiceSettings, storage: string, owner: Owner): Async<BackupInventory> {
    const listAlone = () => this.pve.service(BackupInventoryService).list({storages: [storage]}, [owner])
    const listAll = () => this.markedBackups(service, storage)
    const first = this.#once(`backups ${storage}`, listAlone)
    if (this.#isFirst(`owner on ${storage}`, `${owner.type ?? ''} ${owner.vmid}`)) return first
    return safeTry(async function* () {
      const {unseen} = yield* first
      const all = await listAll()
      if (all.isErr() || all.value.unseen.length > unseen.length) return listAlone()
      return ok({...all.value, backups: all.value.backups.filter((backup) => isBackupOf(backup, owner))})
    })
  }

  #isFirst(group: string, member: string): boolean {
    return this.#once(`first ${group}`, () => member) === member
  }

  #once<T>(key: string, read: () => T): T {
    if (!this.#answers.has(key)) this.#answers.set(key, read())
    return this.#answers.get(key) as T
  }
}

function groupByService(backups: readonly Backup[]): ReadonlyMap<string | undefined, readonly Backup[]> {
  const groups = new Map<string | undefined, Backup[]>()
  for (const backup of backups) {
    const service = serviceIn(backup.notes)
    const group = groups.get(service) ?? []
    group.push(backup)
    groups.set(service, group)
  }

  return groups
}
