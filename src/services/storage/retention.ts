import {ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {retentionIn} from '../../domain/backup/retention-change.js'
import {formatRetention, type Retention} from '../../domain/backup/retention.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestsOfJob, type BackupJob} from '../../domain/job/job.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {Service} from '../service.js'

/** Options of a job or a storage, by their API names. */
export type Options = Readonly<Record<string, unknown>>

/** The options that storages will have after a change, by storage. */
export type PlannedStorages = ReadonlyMap<string, Options>

export const KEEP_ALL: Retention = {all: true}

/**
 * Finds the retention policy of a backup. vzdump uses that of the job, else that of the storage, else that of the node's
 * `vzdump.conf`.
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
        const storage = yield* this.storageOf(job, node)
        const policy = own ?? (await this.inherited(node, storage, storages))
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

  /** The storage of a job, or its `dumpdir`, which the API cannot list. */
  storageOf({options, storage}: BackupJob, node: string): ResultAsync<string, Failure> {
    if (storage !== undefined) return okAsync(storage)
    if (options['dumpdir'] !== undefined) return okAsync(String(options['dumpdir']))
    return this.#backups.defaults(node).map((defaults) => defaults.storage ?? 'local')
  }

  /** The policy of the backups to a storage that have none of their own. Fails if it cannot be read. */
  async inherited(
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

/** True if the cluster lists a node as offline. */
export function isOffline(name: string, {nodes}: ClusterResources): boolean {
  return nodes.some(({node, status}) => node === name && status === 'offline')
}

function unknownPolicy({id}: BackupJob, reason: string): Result<never, Failure> {
  return fail('refused', `cannot change one rule of job ${id}, because its retention policy is unclear: ${reason}`, {
    hint: 'Set the whole policy with --keep, e.g. --keep keep-daily=7,keep-weekly=4',
    details: {field: 'keep', id},
  })
}
