import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {ClusterResources, ClusterStatus} from '../../../domain/cluster/resources.js'
import type {StorageAccess} from '../../../domain/cluster/stalled.js'
import type {Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import type {BackupJob} from '../../../domain/job/job.js'
import {scheduledJobs} from '../../../domain/job/last-run.js'
import type {StorageDefinition} from '../../../domain/storage/definition.js'
import type {TaskSummary} from '../../../domain/task/task.js'
import {AccessRepository} from '../../../repositories/access/access.js'
import {JobRepository} from '../../../repositories/cluster/jobs.js'
import {NodeRepository} from '../../../repositories/node/nodes.js'
import {TaskRepository} from '../../../repositories/node/tasks.js'
import type {Pve} from '../../../repositories/pve.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import {StorageRepository} from '../../../repositories/storage/storages.js'
import {Visibility} from '../../../services/access/visibility.js'
import {BackupInventoryService, type BackupInventory, type BackupPlaces} from '../../../services/backup/find.js'
import {hasVmidOf, type Owner} from '../../../services/backup/owners.js'
import {GuestService, resolveGuest} from '../../../services/lookup/guests.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {StorageCheck} from '../../../services/storage/check.js'
import {guestSelector, type ServiceSettings} from '../../core/settings/settings.js'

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
  guest(service: ServiceSettings): ResultAsync<Guest, Failure> {
    const {pve} = this
    const [type, selector] = guestSelector(service)
    const key = `guest ${type} ${selector}`
    if (this.isFirst('guest', key)) return this.once(key, () => pve.service(GuestService).find(type, selector))

    const resources = this.once('guests', () => pve.repository(Inventory).current({}))
    return resources.andThen(({guests}) => {
      const found = resolveGuest(guests, type, selector)
      return found.isOk()
        ? found
        : this.once(key, () => pve.service(Visibility).explain<Guest>(found.error, guests.length))
    })
  }

  resources(): ResultAsync<ClusterResources, Failure> {
    return this.once('resources', () => this.pve.repository(Inventory).resources())
  }

  status(): ResultAsync<ClusterStatus, Failure> {
    return this.once('status', () => this.pve.repository(Inventory).status())
  }

  definitions(): ResultAsync<readonly StorageDefinition[], Failure> {
    return this.once('definitions', () => this.pve.repository(StorageRepository).list())
  }

  /** Returns the definition of a storage, or undefined if the login may not read it. */
  async definition(name: string): Promise<StorageDefinition | undefined> {
    const definitions = await this.definitions().unwrapOr([])
    return definitions.find(({storage}) => storage === name)
  }

  /** True if a storage certainly does not exist. False if the login could not see it, or the cluster does not answer. */
  async isRemoved(name: string): Promise<boolean> {
    const definitions = await this.definitions()
    if (definitions.isErr() || definitions.value.some(({storage}) => storage === name)) return false

    const privileges = await this.privileges(`/storage/${name}`).unwrapOr<string[]>([])
    return privileges.includes('Datastore.Audit')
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
  privileges(path: string): ResultAsync<string[], Failure> {
    const read = this.once(`permissions ${path}`, () => this.pve.repository(AccessRepository).permissions(path))
    return read.map((permissions) => Object.keys(permissions[path] ?? {}))
  }

  /** Checks that a node can write backups to a storage. Fails like `StorageCheck.require`. */
  checkStorage(node: string, storage: string): ResultAsync<unknown, Failure> {
    return this.once(`check ${node} ${storage}`, () =>
      this.pve.service(StorageCheck).require({node, storage, content: 'backup'}),
    )
  }

  /** Returns the backup jobs that will run, most frequent first. A login without Sys.Audit on `/` sees none. */
  scheduledJobs(): ResultAsync<readonly BackupJob[], Failure> {
    return this.once('jobs', () =>
      this.pve
        .repository(JobRepository)
        .list()
        .map((jobs) => scheduledJobs(jobs, this.pve.serverClock.now()))
        .orElse((failed) => (failed.kind === 'permission' ? ok([]) : err(failed))),
    )
  }

  /** Returns the storage of the backup jobs that name none. */
  defaultStorage(node: string): ResultAsync<string, Failure> {
    const defaults = this.once(`defaults ${node}`, () => this.pve.repository(BackupRepository).defaults(node))
    return defaults.map(({storage = 'local'}) => storage)
  }

  timeZone(node: string): ResultAsync<string, Failure> {
    return this.once(`time zone ${node}`, () => this.pve.repository(NodeRepository).timeZone(node))
  }

  recentTasks(): ResultAsync<readonly TaskSummary[], Failure> {
    return this.once('tasks', () => this.pve.repository(TaskRepository).recent())
  }

  /**
   * Lists the backups of all guests.
   * @param storage by default, all storages
   */
  backups(storage: string | undefined, access: StorageAccess): ResultAsync<BackupInventory, Failure> {
    return this.once(`all backups ${storage ?? ''}`, () =>
      this.pve.service(BackupInventoryService).list(this.places(storage, access)),
    )
  }

  /** Lists a guest's backups on a storage, including those whose details Proxmox VE hides from a read-only login. */
  backupsWithHidden(storage: string, owner: Owner, access: StorageAccess): ResultAsync<BackupInventory, Failure> {
    const listed = this.once(`hidden backups ${storage}`, () =>
      this.pve.service(BackupInventoryService).listWithHidden(this.places(storage, access)),
    )
    return listed.map(({backups, unseen}) => ({backups: backups.filter((backup) => hasVmidOf(backup, owner)), unseen}))
  }

  /**
   * Lists a guest's backups on a storage.
   * The first call queries just one guest, to test quickly that the storage responds. Calls for other guests share one
   * listing of the whole storage if possible.
   * @param storage undefined for all storages
   */
  guestBackups(
    storage: string | undefined,
    owner: Owner,
    access: StorageAccess,
  ): ResultAsync<BackupInventory, Failure> {
    const listAlone = () => this.pve.service(BackupInventoryService).list(this.places(storage, access), [owner])
    const listAll = () => this.backups(storage, access)
    const first = this.once(`backups ${storage ?? ''}`, listAlone)
    if (this.isFirst(`owner on ${storage ?? ''}`, `${owner.type ?? ''} ${owner.vmid}`)) return first
    return safeTry(async function* () {
      const {unseen} = yield* first
      const all = await listAll()
      if (all.isErr() || all.value.unseen.length > unseen.length) return listAlone()
      return ok({...all.value, backups: all.value.backups.filter((backup) => hasVmidOf(backup, owner))})
    })
  }

  private places(storage: string | undefined, {isNamed}: StorageAccess): BackupPlaces {
    return storage === undefined ? {} : {storages: [storage], isNamed}
  }

  private isFirst(group: string, member: string): boolean {
    return this.once(`first ${group}`, () => member) === member
  }

  private once<T>(key: string, read: () => T): T {
    if (!this.#answers.has(key)) this.#answers.set(key, read())
    return this.#answers.get(key) as T
  }
}
