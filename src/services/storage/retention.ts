import {ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import {keepsLess, lostBackups, retentionIn} from '../../domain/backup/retention-change.js'
import {formatRetention, keepsAll, type Retention} from '../../domain/backup/retention.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestsOfJob, mayInclude, optionText, type BackupJob} from '../../domain/job/job.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import {counted} from '../../domain/text/lines.js'
import {formatDate} from '../../domain/time/format.js'
import {isTimeZone} from '../../domain/time/zone.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {BackupRepository, type PruneEntry} from '../../repositories/storage/backups.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {Visibility} from '../access/visibility.js'
import {Service} from '../service.js'

/** Options of a job or a storage, by their API names. */
type Options = Readonly<Record<string, unknown>>

/** The options that storages will have after a change, by storage. */
type PlannedStorages = ReadonlyMap<string, Options>

/** How a change affects the pruning of one storage by one node. */
interface PolicyChange {
  readonly node: string
  readonly storage: string
  readonly before: Result<Retention, Failure>
  readonly after: Result<Retention, Failure>
}

const KEEP_ALL: Retention = {all: true}
/** The options that decide where a job prunes, and by which policy. */
const JOB_KEYS = ['dumpdir', 'maxfiles', 'prune-backups', 'remove', 'storage']
/** Stands for a storage whose name cannot be read. Its backups count as unlisted. */
const UNKNOWN_STORAGE = 'the default storage'
const DAY_MS = 86_400_000

/**
 * Finds the backups that a change of a job or a storage would delete. vzdump uses the retention policy of the job, else
 * that of the storage, else that of the node's `vzdump.conf`.
 */
export class RetentionService extends Service {
  readonly #backups = this.pve.repository(BackupRepository)
  readonly #definitions = this.pve.repository(StorageRepository)

  /** The policy that a job has or inherits. Fails with `refused` if it cannot be read, or differs between the nodes. */
  policyOf(job: BackupJob): ResultAsync<Retention, Failure> {
    return this.steps(async function* () {
      const own = retentionIn(job.options)
      if (own?.isOk() === true) return own

      const storages = yield* this.#definitions.list()
      const resources = yield* this.cluster.resources()
      const policies = new Map<string, Retention>()
      for (const node of nodesOfJob(job, resources).filter((name) => !isOffline(name, resources))) {
        const storage = yield* this.#storageOf(job, node)
        const policy = own ?? (await this.#inherited(node, storage, storages))
        if (policy.isErr()) return unknownPolicy(job, policy.error.message)

        policies.set(formatRetention(policy.value), policy.value)
      }

      const [policy, another] = policies.values()
      if (policy === undefined) return unknownPolicy(job, 'its nodes are offline')
      return another === undefined
        ? ok(policy)
        : unknownPolicy(job, `its nodes use ${[...policies.keys()].join(' and ')}`)
    })
  }

  /**
   * Warnings about the existing backups that the next run of a job would delete because its policy or its storage
   * changes. Empty if it is safe. Passes on the failures of reading the cluster's configuration.
   */
  jobLosses(before: BackupJob, after: BackupJob, planned?: PlannedStorages): ResultAsync<string[], Failure> {
    return this.steps(async function* () {
      if (!differIn(JOB_KEYS, before.options, after.options)) return ok([])

      const storages = yield* this.#definitions.list()
      const resources = yield* this.cluster.resources(undefined, after.storage === undefined ? [] : [after.storage])
      const policyOn = async (node: string, storage: string, {options}: BackupJob, changed?: PlannedStorages) =>
        String(options['remove']) === '0'
          ? ok(KEEP_ALL)
          : (retentionIn(options) ?? this.#inherited(node, storage, storages, changed))
      const changes: PolicyChange[] = []
      for (const node of nodesOfJob(after, resources)) {
        const storage = await this.#storageOf(after, node).unwrapOr(UNKNOWN_STORAGE)
        if (storages.find((definition) => definition.storage === storage)?.nodes?.includes(node) === false) continue

        // So far, the job has deleted nothing on a storage that it did not use.
        const isMoved = storage !== (await this.#storageOf(before, node).unwrapOr(UNKNOWN_STORAGE))
        changes.push({
          node,
          storage,
          before: isMoved ? ok(KEEP_ALL) : await policyOn(node, storage, before),
          after: await policyOn(node, storage, after, planned),
        })
      }

      const permissions = await this.pve.repository(AccessRepository).permissions().unwrapOr({})
      const seesAllGuests = hasPrivilege(permissions, '/vms/*', 'VM.Audit')
      const [job = after] = await this.pve.service(Visibility).withHiddenPools([after])
      const isPruned = ({vmid = 0}: PruneEntry): boolean => {
        const guest = resources.guests.find((candidate) => candidate.vmid === vmid)
        if (guest !== undefined) return mayInclude(job, guest)
        // A job leaves the backups of deleted guests alone, but a hidden guest may be in its pool.
        return !seesAllGuests && (after.vmids?.includes(vmid) ?? !after.exclude.includes(vmid))
      }

      return ok(await this.#losses(changes, resources, isPruned, before.nextRunAt))
    })
  }

  /**
   * Like `jobLosses`, for new options of a storage. It counts the backups of all guests, because a manual backup prunes
   * by the storage's policy even if the guest's job has its own.
   */
  storageLosses(storage: string, before: Options, after: Options): ResultAsync<string[], Failure> {
    return this.steps(async function* () {
      if (!differIn(['maxfiles', 'prune-backups'], before, after)) return ok([])

      const storages = yield* this.#definitions.list()
      const resources = yield* this.cluster.resources(undefined, [storage])
      const allowed = storages.find((definition) => definition.storage === storage)?.nodes
      const changes: PolicyChange[] = []
      for (const node of allowed ?? resources.nodes.map((member) => member.node)) {
        changes.push({
          node,
          storage,
          before: await this.#inherited(node, storage, storages),
          after: await this.#inherited(node, storage, storages, new Map([[storage, after]])),
        })
      }

      return ok(await this.#losses(changes, resources, () => true))
    })
  }

  /** @param nextRunAt ISO 8601. Default: in one day */
  async #losses(
    changes: readonly PolicyChange[],
    resources: ClusterResources,
    isPruned: (backup: PruneEntry) => boolean,
    nextRunAt?: string,
  ): Promise<string[]> {
    const nextRunMs = nextRunAt === undefined ? this.pve.serverClock.now() + DAY_MS : Date.parse(nextRunAt)
    const lists = new Map<string, Result<PruneEntry[], Failure>>()
    const lost = new Map<string, PruneEntry>()
    const warnings = new Map<string, string>()
    for (const {after, before, node, storage} of changes) {
      if (after.isOk() && keepsAll(after.value)) continue

      const places = resources.storages.filter((place) => place.storage === storage)
      const isShared = places.some(({shared}) => shared)
      const place = isShared ? storage : `${storage} of ${node}`
      const usable = places.filter((entry) => entry.available && !isOffline(entry.node, resources))
      const reader = usable.find((entry) => isShared || entry.node === node)?.node
      const listed = lists.get(place) ?? (await this.#list(reader, storage))
      lists.set(place, listed)
      const backups = listed.map((entries) => entries.filter(isPruned))
      if (backups.isOk() && backups.value.length === 0) continue

      const old = before.unwrapOr(KEEP_ALL)
      if (after.isErr()) {
        warnings.set(
          place,
          `backups on ${place} may be deleted: the new retention policy is unknown (${after.error.message})`,
        )
      } else if (backups.isOk()) {
        const zone = await this.pve.repository(NodeRepository).timeZone(node).unwrapOr('UTC')
        const run = {time: nextRunMs / 1000, timeZone: isTimeZone(zone) ? zone : 'UTC'}
        for (const backup of lostBackups(backups.value, old, after.value, run)) {
          lost.set(`${place} ${backup.volume}`, backup)
        }
      } else if (keepsLess(after.value, old)) {
        const reason = `they cannot be listed (${backups.error.message})`
        warnings.set(place, `backups on ${place} may be deleted: the new retention policy keeps less, and ${reason}`)
      }
    }

    return [...lossWarning([...lost.values()]), ...warnings.values()]
  }

  /** A prune preview lists all backups, whereas the content list silently omits those that the login may not read. */
  async #list(node: string | undefined, storage: string): Promise<Result<PruneEntry[], Failure>> {
    if (node === undefined) return fail('refused', 'the storage is not available')
    return this.#backups.prunePlan(node, storage, {keep: formatRetention(KEEP_ALL)})
  }

  /** The storage of a job, or its `dumpdir`, which the API cannot list. */
  #storageOf({options, storage}: BackupJob, node: string): ResultAsync<string, Failure> {
    if (storage !== undefined) return okAsync(storage)
    if (options['dumpdir'] !== undefined) return okAsync(String(options['dumpdir']))
    return this.#backups.defaults(node).map((defaults) => defaults.storage ?? 'local')
  }

  /** The policy of the backups to a storage that have none of their own. */
  async #inherited(
    node: string,
    storage: string,
    storages: readonly StorageDefinition[],
    planned?: PlannedStorages,
  ): Promise<Result<Retention, Failure>> {
    const options = planned?.get(storage) ?? storages.find((definition) => definition.storage === storage)?.options
    if (options === undefined) return fail('not-found', `storage "${storage}" not found or not accessible`)

    const own = retentionIn(options)
    if (own !== undefined) return own

    // The API shows the policy in vzdump.conf only for a backup storage that has none.
    const plain = storages.find(
      (other) =>
        other.enabled &&
        other.content.includes('backup') &&
        (other.nodes?.includes(node) ?? true) &&
        retentionIn(other.options) === undefined,
    )
    if (plain === undefined) return fail('refused', `the API does not show /etc/vzdump.conf of node ${node}`)

    const defaults = await this.#backups.defaults(node, plain.storage)
    return defaults.andThen(({keep}) => retentionIn({'prune-backups': keep}) ?? ok(KEEP_ALL))
  }
}

/** The nodes with guests of a job. If it has no visible guests, all nodes that may run it. */
function nodesOfJob(job: BackupJob, {guests, nodes}: ClusterResources): string[] {
  const used = guestsOfJob(job, guests).map(({node}) => node)
  if (used.length > 0) return [...new Set(used)]
  return job.node === undefined ? nodes.map(({node}) => node) : [job.node]
}

function isOffline(name: string, {nodes}: ClusterResources): boolean {
  return nodes.some(({node, status}) => node === name && status === 'offline')
}

function differIn(keys: readonly string[], before: Options, after: Options): boolean {
  return keys.some((key) => optionText(key, before[key]) !== optionText(key, after[key]))
}

function lossWarning(lost: readonly PruneEntry[]): string[] {
  const [oldest] = lost.toSorted((a, b) => a.time - b.time)
  if (oldest === undefined) return []

  const storages = [...new Set(lost.map(({volume}) => volume.split(':')[0]))].join(' and ')
  const date = formatDate(oldest.time * 1000)
  return [
    `after this change, the next backup run deletes ${counted(lost.length, 'backup')} on ${storages} that would otherwise be kept, back to ${date}`,
  ]
}

function unknownPolicy({id}: BackupJob, reason: string): Result<never, Failure> {
  return fail('refused', `cannot change one rule of job ${id}, because its retention policy is unclear: ${reason}`, {
    hint: 'Set the whole policy with --keep, e.g. --keep keep-daily=7,keep-weekly=4',
    details: {field: 'keep', id},
  })
}
