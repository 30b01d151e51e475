import {err, errAsync, ok, okAsync, ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {listingWarning} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import type {GuestSettings} from '../../domain/guest-config/pending.js'
import {guestOnNode, guestLabel, type Guest, type GuestOnNode} from '../../domain/guest.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import type {Prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {JobRepository, type GuestJob} from '../../repositories/cluster/jobs.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import type {Volume} from '../../repositories/storage/node-storages.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {fanOut} from '../operation/fan-out.js'
import {NodeLimit} from '../operation/node-limit.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {retryIfLost} from '../operation/repeat.js'
import {Service} from '../service.js'
import {definitionOf, listableStorages, type Bounds, StorageService} from './storages.js'

/** A guest that uses a storage. */
interface StorageUser extends GuestOnNode {
  /** Its disks and media on the storage, and further volumes in its configuration. */
  readonly volumes: readonly string[]
}

/** A storage and what depends on it. */
interface StorageRemoval {
  readonly storage: string
  readonly type: string
  readonly guests: readonly StorageUser[]
  /** Backup jobs that use the storage. */
  readonly backupJobs: readonly string[]
  /** Replication jobs of guests with disks on the storage. */
  readonly replicationJobs: readonly string[]
  /** Storages that are built on this one: LVM on the LUNs of a target. */
  readonly storages: readonly string[]
  /** The number of volumes that are kept, by content type. */
  readonly stays: Readonly<Record<string, number>>
  /** Why not all of its contents could be listed. */
  readonly unseen: readonly Prose[]
  /** Guests and jobs that could not be read, and may use the storage. */
  readonly unknown: readonly string[]
}

/** A removal as `--dry-run` prints it. */
type RemovalPreview = StorageRemoval & {readonly action: 'remove'}

export type RemovedStorage = Omit<StorageRemoval, 'unknown' | 'unseen'> & TaskResult & {readonly changed: true}

/** Keys with free text, which could be mistaken for a volume ID. */
const FREE_TEXT: ReadonlySet<string> = new Set(['args', 'description', 'hostname', 'name', 'searchdomain', 'tags'])

/** Removes storages from the configuration. Proxmox VE does not check whether a storage is used. */
export class StorageRemovalService extends Service {
  private readonly definitions = this.pve.repository(StorageRepository)
  private readonly storages = this.pve.service(StorageService)
  private readonly devices = this.pve.repository(ConfigRepository)
  private readonly jobs = this.pve.repository(JobRepository)
  private readonly limit = new NodeLimit()

  /** Refuses a storage that is used, or may be used, unless `force`. */
  plan(
    name: string,
    {force, parallel, signal}: Bounds & {readonly force: boolean},
  ): ResultAsync<Plan<RemovalPreview, RemovedStorage>, Failure> {
    return this.inspect(name, {parallel, ...defined({signal})}).andThen((removal) => {
      const obstacle = obstacleOf(removal)
      if (obstacle !== undefined && !force) return errAsync(obstacle)

      const {unknown: _, unseen, ...known} = removal
      return okAsync(
        makePlan<RemovalPreview, RemovedStorage>({
          preview: {action: 'remove', ...removal},
          destructive: true,
          warnings: [...(obstacle === undefined ? [] : [obstacle.message]), ...unseen],
          apply: () => this.remove(name).map(() => ({...known, changed: true})),
        }),
      )
    })
  }

  private inspect(name: string, bounds: Bounds): ResultAsync<StorageRemoval, Failure> {
    const {cluster, definitions, jobs} = this
    return ResultAsync.combine([definitions.list(), cluster.resources()] as const).andThen(([all, resources]) => {
      const named = definitionOf(name, all)
      if (named.isErr()) return errAsync<StorageRemoval, Failure>({...named.error, isDefinite: true})

      const definition = named.value
      const found = Promise.all([
        this.volumes(definition, resources, bounds),
        this.configurations(resources, bounds),
        jobs.backups(),
        jobs.replications(),
      ])
      return ResultAsync.fromSafePromise(found).map(([contents, configured, backups, replications]): StorageRemoval => {
        const guests = usersOf(name, resources.guests, contents.volumes, configured.settings)
        const users = new Set(guests.map(({vmid}) => vmid))
        const idsOf = (jobs: typeof backups, isMeant: (job: GuestJob) => boolean): string[] =>
          jobs
            .unwrapOr([])
            .filter(isMeant)
            .map(({id}) => id)
        return {
          storage: name,
          type: definition.type,
          guests,
          backupJobs: idsOf(backups, ({storages}) => storages?.includes(name) === true),
          replicationJobs: idsOf(replications, ({vmids}) => vmids.some((vmid) => users.has(vmid))),
          storages: all
            .filter(({options}) => String(options['base'] ?? '').startsWith(`${name}:`))
            .map(({storage}) => storage),
          stays: countByContent(contents.volumes),
          unseen: contents.unseen,
          unknown: [
            ...configured.unknown,
            ...[backups, replications].flatMap((result) => (result.isErr() ? [result.error.message] : [])),
          ],
        }
      })
    })
  }

  private remove(storage: string): ResultAsync<void, Failure> {
    const {definitions} = this
    const isGone = () => definitions.list().map((all) => !all.some((definition) => definition.storage === storage))
    return retryIfLost(() => definitions.remove(storage))
      .map(() => true)
      .orElse((failed) =>
        isGone()
          .andThen((gone) => (gone ? ok(true) : err(failed)))
          .mapErr(() => failed),
      )
      .andThen(isGone)
      .andThen((gone) =>
        gone ? ok(undefined) : fail('unexpected', `storage "${storage}" still exists after its removal`),
      )
  }

  private async volumes(
    definition: StorageDefinition,
    resources: ClusterResources,
    bounds: Bounds,
  ): Promise<{readonly volumes: readonly Volume[]; readonly unseen: readonly Prose[]}> {
    if (!definition.enabled) {
      return {volumes: [], unseen: [`storage "${definition.storage}" is disabled, so its contents cannot be listed`]}
    }

    const places = listableStorages([definition], resources)
    const dead = resources.nodes
      .filter(
        ({node, status}) => status === 'offline' && (definition.nodes ?? [node]).includes(node) && !definition.shared,
      )
      .map(({node}) => `node ${node} is offline, so the contents of its storage cannot be listed`)
    const done = await this.storages.volumesAt(places, {}, bounds)
    return {
      volumes: done.flatMap((result) => (result.ok ? result.value : [])),
      unseen: [...dead, ...done.flatMap((result) => (result.ok ? [] : [listingWarning(result.error)]))],
    }
  }

  private async configurations(
    {guests: all, nodes}: Pick<ClusterResources, 'guests' | 'nodes'>,
    {parallel, signal}: Bounds,
  ): Promise<{readonly settings: ReadonlyMap<number, GuestSettings>; readonly unknown: readonly string[]}> {
    const {cluster, devices, limit} = this
    const settings = new Map<number, GuestSettings>()
    const offline = new Set(nodes.filter(({status}) => status === 'offline').map(({node}) => node))
    const guests = all.filter(({node}) => !offline.has(node))
    const unknown = all
      .filter(({node}) => offline.has(node))
      .map((guest) => `${guestLabel(guest)} is on ${guest.node}, which is offline`)
    const done = await fanOut(
      guests,
      (guest) => guestLabel(guest),
      (guest) =>
        limit.run(guest.node, async () => followingMigration(cluster, guest, (located) => devices.settings(located))),
      {parallel, signal},
    )
    for (const [index, result] of done.entries()) {
      const guest = guests[index] as Guest
      if (result.ok) settings.set(guest.vmid, result.value)
      else if (result.error.kind !== 'not-found') unknown.push(result.error.message)
    }

    return {settings, unknown}
  }
}

/** Why a storage cannot be removed; undefined if nothing uses it. */
function obstacleOf(removal: StorageRemoval): Failure | undefined {
  const {backupJobs, guests, replicationJobs, storage, storages, unknown} = removal
  const users = [
    ...guests.map((guest) => guestLabel(guest)),
    ...backupJobs.map((id) => `backup job ${id}`),
    ...replicationJobs.map((id) => `replication job ${id}`),
    ...storages.map((name) => `storage "${name}"`),
  ]
  const force = 'or remove it anyway with --force: its contents are kept, but can no longer be used'
  if (users.length > 0) {
    return failure('refused', `storage "${storage}" is used by ${users.join(', ')}`, {
      hint: `Move the disks, remove the media and change the jobs first, ${force}`,
      details: {reason: 'in-use', storage, guests, backupJobs, replicationJobs, storages},
    })
  }

  return unknown.length === 0
    ? undefined
    : failure('refused', `cannot check whether storage "${storage}" is used: ${unknown.join('; ')}`, {
        hint: `Try again when all nodes are online, ${force}`,
        details: {reason: 'use-unknown', storage, unknown},
      })
}

function usersOf(
  storage: string,
  guests: readonly Guest[],
  volumes: readonly Volume[],
  settings: ReadonlyMap<number, GuestSettings>,
): StorageUser[] {
  return guests
    .map((guest): StorageUser => {
      const own = volumes
        .filter((volume) => volume.vmid === guest.vmid && volume.content !== 'backup')
        .map(({volume}) => volume)
      const {next = {}, now = {}} = settings.get(guest.vmid) ?? {}
      const named = [now, next].flatMap((config) =>
        Object.entries(config).flatMap(([key, value]) => namesIn(storage, key, value)),
      )
      return {...guestOnNode(guest), volumes: [...new Set([...own, ...named])].sort(naturalOrder)}
    })
    .filter((user) => user.volumes.length > 0)
    .sort((a, b) => a.vmid - b.vmid)
}

/** The volumes of a storage in a line of a configuration; `vmstatestorage` names the storage itself. */
function namesIn(storage: string, key: string, value: string | undefined): string[] {
  if (value === undefined || FREE_TEXT.has(key)) return []
  if (key === 'vmstatestorage') return value === storage ? [`${key}: ${storage}`] : []
  return value
    .split(',')
    .map((part) => part.slice(part.indexOf('=') + 1))
    .filter((part) => part.startsWith(`${storage}:`))
}

function countByContent(volumes: readonly Volume[]): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const {content} of volumes) counts[content] = (counts[content] ?? 0) + 1
  return counts
}
