import {ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import {keepsLess, lostBackups, retentionIn, type Pruner} from '../../domain/backup/retention-change.js'
import {formatRetention, keepsAll, type Retention} from '../../domain/backup/retention.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {compact} from '../../domain/compact.js'
import {failAsync, type Failure} from '../../domain/failure.js'
import {jobsOfGuests, type GuestJobs, type JobChanges} from '../../domain/job/job-changes.js'
import {optionText, type BackupJob} from '../../domain/job/job.js'
import {counted} from '../../domain/text/lines.js'
import {runsPerDay} from '../../domain/time/calendar-event.js'
import {formatDate} from '../../domain/time/format.js'
import {isTimeZone} from '../../domain/time/zone.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {BackupRepository, type PruneEntry} from '../../repositories/storage/backups.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {Visibility} from '../access/visibility.js'
import {Service} from '../service.js'
import {isOffline, KEEP_ALL, RetentionService, type Options, type PlannedStorages} from './retention.js'

/** Changes that are made together. */
export interface PlannedChanges extends JobChanges {
  readonly storages?: PlannedStorages
}

/** What a change of jobs, or a new pool or node, means for the backups of guests. */
export interface GuestLosses {
  readonly warnings: readonly string[]
  /** True if the user should be asked. A login that cannot read the jobs only gets a warning. */
  readonly isLoss: boolean
}

/** Selects the guests and storages to report, by a job that they have before or after the change. */
type JobFilter = (job: BackupJob, vmid: number) => boolean

/** A pruner whose policy may be unreadable. */
interface StoragePruner extends Omit<Pruner, 'keep'> {
  /** Absent for a manual backup. */
  readonly job?: string
  readonly storage: string
  readonly keep: Result<Retention, Failure>
}

/** The pruners of some backups that one node makes on one storage, before and after a change. */
interface PruningChange {
  readonly node: string
  readonly storage: string
  readonly before: readonly StoragePruner[]
  readonly after: readonly StoragePruner[]
  /** In ms since 1970, if it is known. */
  readonly nextRunMs?: number
  includes(backup: PruneEntry): boolean
}

/** Stands for a storage whose name cannot be read. Its backups count as unlisted. */
const UNKNOWN_STORAGE = 'the default storage'
const DAY_MS = 86_400_000

/**
 * Finds the existing backups that later runs would delete because of a change. It compares the effect of all jobs,
 * because a job prunes all backups of its guests on its storage, whichever job made them.
 *
 * Each method returns warnings, which are empty if the change is safe. What cannot be read counts as a possible loss.
 */
export class BackupLosses extends Service {
  readonly #retention = this.pve.service(RetentionService)
  readonly #definitions = this.pve.repository(StorageRepository)

  /**
   * The losses that a new, changed or deleted job causes. Guests that lose their only job are named, but only deleted
   * backups count as a loss to ask about. Passes on the failures of reading the cluster's configuration.
   */
  ofJob(id: string, planned: PlannedChanges): ResultAsync<GuestLosses, Failure> {
    return this.steps(async function* () {
      const guests = yield* this.#guestJobs(planned)
      const left = yield* this.#leftWithoutJob(guests.filter(({before}) => before.some((job) => job.id === id)))
      const deletions = yield* this.#deletions(guests, planned, (job) => job.id === id)
      return ok({warnings: [...left, ...deletions], isLoss: deletions.length > 0})
    })
  }

  /** The losses of guests that join or leave a pool. */
  ofPoolMembers(vmids: readonly number[], planned: PlannedChanges): Promise<GuestLosses> {
    const isOfInterest = (job: BackupJob, vmid: number) => job.pool !== undefined && vmids.includes(vmid)
    return this.#ofGuests(
      planned,
      isOfInterest,
      'if the pool has a backup job, it may delete older backups of its new guests, and skips those that leave',
    )
  }

  /**
   * The losses of guests that migrate.
   * @param nodes the target node of each guest, by VMID
   */
  async ofMigrations(nodes: ReadonlyMap<number, string>): Promise<GuestLosses> {
    if (nodes.size === 0) return {warnings: [], isLoss: false}
    return this.#ofGuests(
      {nodes},
      (_job, vmid) => nodes.has(vmid),
      'cannot check whether the migration affects backups',
    )
  }

  /**
   * Like `ofJob`, for new options of a storage. It counts the backups of all guests, because a manual backup prunes by
   * the storage's policy even if the guest's job has its own.
   */
  ofStorage(storage: string, before: Options, after: Options): ResultAsync<string[], Failure> {
    return this.steps(async function* () {
      const isSame = (key: string) => optionText(key, before[key]) === optionText(key, after[key])
      if (isSame('maxfiles') && isSame('prune-backups')) return ok([])

      const storages = yield* this.#definitions.list()
      const resources = yield* this.cluster.resources('node')
      const allowed = storages.find((definition) => definition.storage === storage)?.nodes
      const manualBackup = async (node: string, planned?: PlannedStorages): Promise<StoragePruner> => ({
        storage,
        keep: await this.#retention.inherited(node, storage, storages, planned),
        runsPerDay: 1,
      })
      const changes: PruningChange[] = []
      for (const node of allowed ?? resources.nodes.map((member) => member.node)) {
        changes.push({
          node,
          storage,
          before: [await manualBackup(node)],
          after: [await manualBackup(node, new Map([[storage, after]]))],
          includes: () => true,
        })
      }

      return ok(await this.#warnings(changes))
    })
  }

  #ofGuests(planned: PlannedChanges, isOfInterest: JobFilter, unreadable: string): Promise<GuestLosses> {
    const losses = this.steps<string[]>(async function* () {
      const guests = yield* this.#guestJobs(planned)
      const covered = guests.filter(({before, vmid}) => before.some((job) => isOfInterest(job, vmid)))
      return ok([...(yield* this.#leftWithoutJob(covered)), ...(yield* this.#deletions(guests, planned, isOfInterest))])
    })
    return losses.match(
      (warnings) => ({warnings, isLoss: warnings.length > 0}),
      ({message}) => ({warnings: [`${unreadable} (${message})`], isLoss: false}),
    )
  }

  /** A job does not count on a node that may not use its storage. */
  #leftWithoutJob(guests: readonly GuestJobs[]): ResultAsync<string[], Failure> {
    if (guests.length === 0) return okAsync([])

    return this.#definitions.list().map((storages) => {
      const worksOn = (node: string) => (job: BackupJob) =>
        storages.find(({storage}) => storage === job.storage)?.nodes?.includes(node) !== false
      const left = guests.filter(
        ({after, before, newNode, node}) => before.some(worksOn(node)) && !after.some(worksOn(newNode)),
      )
      const byJobs = Map.groupBy(left, ({before}) => before.map(({id}) => id).join(', '))
      return [...byJobs].map(([jobs, group]) => {
        const labels = new Set(group.map(({label}) => label))
        return `after this change, no backup job backs up ${[...labels].join(', ')} (until now: ${jobs})`
      })
    })
  }

  #deletions(
    guests: readonly GuestJobs[],
    planned: PlannedChanges,
    isOfInterest: JobFilter,
  ): ResultAsync<string[], Failure> {
    return this.steps(async function* () {
      const idsOf = ({after, before, vmid}: GuestJobs): string[] =>
        [...before, ...after].filter((job) => isOfInterest(job, vmid)).map(({id}) => id)
      const affected = guests.filter((guest) => guest.after.length > 0 && idsOf(guest).length > 0)
      if (affected.length === 0) return ok([])

      const storages = yield* this.#definitions.list()
      const readPruner = async (job: BackupJob, node: string, changed?: PlannedStorages): Promise<StoragePruner> => {
        const storage = await this.#retention.storageOf(job, node).unwrapOr(UNKNOWN_STORAGE)
        const own = String(job.options['remove']) === '0' ? ok(KEEP_ALL) : retentionIn(job.options)
        const keep = own ?? (await this.#retention.inherited(node, storage, storages, changed))
        return {job: job.id, storage, keep, runsPerDay: runsPerDay(job.schedule), protected: job.protected === true}
      }

      // Most guests share their jobs and their node.
      const known = new Map<string, Promise<StoragePruner>>()
      const prunersOf = (guest: GuestJobs, time: 'after' | 'before') =>
        guest[time].map((job) => {
          const node = time === 'after' ? guest.newNode : guest.node
          const key = `${time} ${job.id} ${node}`
          const pruner = known.get(key) ?? readPruner(job, node, time === 'after' ? planned.storages : undefined)
          known.set(key, pruner)
          return pruner
        })

      const changes: PruningChange[] = []
      for (const guest of affected) {
        const {includes, newNode: node} = guest
        const before = await Promise.all(prunersOf(guest, 'before'))
        const after = await Promise.all(prunersOf(guest, 'after'))
        const added = after.filter((pruner) => !isAmong(pruner, before))
        // A job that leaves may have thinned out the backups of a frequent one, which then crowd out the old ones.
        const removed = before.filter((pruner) => !isAmong(pruner, after))
        const changed = [...added, ...removed].filter((pruner) => idsOf(guest).includes(pruner.job ?? ''))
        const nextRuns = compact(guest.before.map(({nextRunAt}) => nextRunAt)).map((time) => Date.parse(time))
        for (const storage of new Set(changed.map((pruner) => pruner.storage))) {
          if (storages.find((definition) => definition.storage === storage)?.nodes?.includes(node) === false) continue

          changes.push({
            node,
            storage,
            before: before.filter((pruner) => pruner.storage === storage),
            after: after.filter((pruner) => pruner.storage === storage),
            includes,
            ...(nextRuns.length > 0 && {nextRunMs: Math.min(...nextRuns)}),
          })
        }
      }

      return ok(await this.#warnings(changes))
    })
  }

  #guestJobs(planned: PlannedChanges): ResultAsync<GuestJobs[], Failure> {
    const reads = ResultAsync.combine([this.pve.repository(JobRepository).list(), this.cluster.resources()])
    return reads.map(async ([jobs, resources]) => {
      const permissions = await this.pve.repository(AccessRepository).permissions().unwrapOr({})
      const written = compact([...(planned.jobs?.values() ?? [])])
      const marked = await this.pve.service(Visibility).withHiddenPools([...jobs, ...written])
      return jobsOfGuests(jobs, planned, {
        resources,
        seesAllGuests: hasPrivilege(permissions, '/vms/*', 'VM.Audit'),
        hiddenPools: compact(marked.filter(({isPoolHidden}) => isPoolHidden).map(({pool}) => pool)),
      })
    })
  }

  async #warnings(changes: readonly PruningChange[]): Promise<string[]> {
    const pruning = changes.filter(({after}) => after.some(({keep}) => keep.isErr() || !keepsAll(keep.value)))
    if (pruning.length === 0) return []

    const resources = await this.cluster.resources(undefined, [...new Set(pruning.map(({storage}) => storage))])
    const lists = new Map<string, Result<PruneEntry[], Failure>>()
    const zones = new Map<string, string>()
    const lost = new Map<string, PruneEntry>()
    const warnings = new Map<string, string>()
    for (const change of pruning) {
      const {node, storage} = change
      const isLocal = resources.isOk() && !isShared(storage, resources.value)
      const place = isLocal ? `${storage} of ${node}` : storage
      const listed = lists.get(place) ?? (await resources.asyncAndThen((all) => this.#list(change, all)))
      lists.set(place, listed)
      const backups = listed.map((entries) => entries.filter((backup) => change.includes(backup)))
      if (backups.isOk() && backups.value.length === 0) continue

      const added = change.after.filter((pruner) => !isAmong(pruner, change.before))
      const [unknown] = compact(added.map(({keep}) => keep.isErr() && keep.error))
      if (unknown !== undefined) {
        warnings.set(
          place,
          `backups on ${place} may be deleted: the new retention policy is unknown (${unknown.message})`,
        )
      } else if (backups.isOk()) {
        const timeZone = zones.get(node) ?? (await this.#timeZone(node))
        zones.set(node, timeZone)
        for (const backup of this.#lost(backups.value, change, timeZone)) lost.set(`${place} ${backup.volume}`, backup)
      } else if (added.some((pruner) => mayDeleteMore(pruner, change.before))) {
        const reason = `they cannot be listed (${backups.error.message})`
        warnings.set(place, `backups on ${place} may be deleted: the new retention policy keeps less, and ${reason}`)
      }
    }

    return [...lossWarning([...lost.values()]), ...warnings.values()]
  }

  #lost(backups: readonly PruneEntry[], {after, before, nextRunMs = 0}: PruningChange, timeZone: string): PruneEntry[] {
    // The simulated runs fill a whole day, so it cannot be today.
    const time = Math.max(nextRunMs, this.pve.serverClock.now() + DAY_MS) / 1000
    const groupOf = ({type, vmid}: PruneEntry): string => `${type}/${vmid}`
    return [...new Set(backups.map(groupOf))].flatMap((group) => {
      const own = backups.filter((backup) => groupOf(backup) === group)
      return lostBackups(own, before.map(asPruner), after.map(asPruner), {time, timeZone})
    })
  }

  async #timeZone(node: string): Promise<string> {
    const zone = await this.pve.repository(NodeRepository).timeZone(node).unwrapOr('UTC')
    return isTimeZone(zone) ? zone : 'UTC'
  }

  /** A prune preview lists all backups, whereas the content list silently omits those that the login may not read. */
  #list({node, storage}: PruningChange, resources: ClusterResources): ResultAsync<PruneEntry[], Failure> {
    const usable = resources.storages.filter(
      (entry) => entry.storage === storage && entry.available && !isOffline(entry.node, resources),
    )
    const reader = usable.find((entry) => isShared(storage, resources) || entry.node === node)
    if (reader === undefined) return failAsync('refused', 'the storage is not available')
    return this.pve.repository(BackupRepository).prunePlan(reader.node, storage, {keep: formatRetention(KEEP_ALL)})
  }
}

function isShared(name: string, {storages}: ClusterResources): boolean {
  return storages.some(({shared, storage}) => storage === name && shared)
}

/** An unknown policy must not explain a loss, so it counts as keeping everything. */
function asPruner(pruner: StoragePruner): Pruner {
  return {...pruner, keep: pruner.keep.unwrapOr(KEEP_ALL)}
}

/** True if the same job already prunes in the same way. A manual backup is always judged. */
function isAmong(pruner: StoragePruner, others: readonly StoragePruner[]): boolean {
  const effectOf = ({job, keep, protected: isProtected, runsPerDay: runs, storage}: StoragePruner): string =>
    [job, storage, runs, isProtected, keep.map((policy) => formatRetention(policy)).unwrapOr('unknown')].join(' ')
  return pruner.job !== undefined && others.some((other) => effectOf(other) === effectOf(pruner))
}

/** Judges by the rules alone, for backups that cannot be listed. */
function mayDeleteMore(pruner: StoragePruner, before: readonly StoragePruner[]): boolean {
  const {keep} = asPruner(pruner)
  const policies = [KEEP_ALL, ...before.map((other) => asPruner(other).keep)]
  return policies.every((old) => keepsLess(keep, old))
}

function lossWarning(lost: readonly PruneEntry[]): string[] {
  const [oldest] = lost.toSorted((a, b) => a.time - b.time)
  if (oldest === undefined) return []

  const storages = [...new Set(lost.map(({volume}) => volume.split(':')[0]))].join(' and ')
  const date = formatDate(oldest.time * 1000)
  return [
    `after this change, pruning deletes ${counted(lost.length, 'backup')} on ${storages} that would otherwise be kept, back to ${date}`,
  ]
}
