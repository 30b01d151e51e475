import {ok, type Result} from 'neverthrow'
import {hasPrivilege, type Permissions} from '../../domain/access/permissions.js'
import {POOL_AUDIT} from '../../domain/access/pool-visibility.js'
import {
  NOTIFICATIONS_CHECK,
  type AuditedJob,
  type ClusterFacts,
  type NodeFacts,
  type SkippedCheck,
} from '../../domain/audit/facts.js'
import {isAsleep} from '../../domain/audit/sleeping.js'
import {parseRetention} from '../../domain/backup/retention.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {defined} from '../../domain/defined.js'
import {isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import {guestsOfJob, jobsOnNode, type BackupJob} from '../../domain/job/job.js'
import type {BackupTask} from '../../domain/job/last-run.js'
import type {ClusterNode} from '../../domain/node/node.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {NotificationRepository} from '../../repositories/cluster/notifications.js'
import type {Pve} from '../../repositories/pve.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {Visibility} from '../access/visibility.js'
import {BackupInventoryService} from '../backup/find.js'
import {JobHistoryService} from '../job/history.js'
import {Inventory} from '../lookup/inventory.js'
import {within} from '../operation/within.js'
import type {AuditRequests} from './requests.js'

/** How many logs are read on each node: of the tasks for one guest, and of those for several. */
const MAX_LOGS = {single: 3, several: 16}

/** Reads the facts that all guests share, for one audit. A failed request becomes a skipped check. */
export class ClusterFactsReader {
  private readonly skipped: SkippedCheck[] = []

  constructor(
    private readonly pve: Pve,
    private readonly requests: AuditRequests,
    private readonly resources: ClusterResources,
    private readonly permissions: Permissions,
  ) {}

  async read(): Promise<ClusterFacts> {
    const {permissions, pve, requests, resources} = this
    const [jobs, storages, notifications, status] = await Promise.all([
      this.jobs(),
      this.attempt('storage settings', 'Datastore.Audit on /storage', pve.repository(StorageRepository).list()),
      this.attempt(
        NOTIFICATIONS_CHECK,
        'Mapping.Audit on /mapping/notifications',
        pve.repository(NotificationRepository).setup(),
      ),
      this.attempt('node addresses', 'Sys.Audit on /', pve.repository(Inventory).status()),
    ])
    const nodes = new Map<string, NodeFacts>()
    await Promise.all(
      resources.nodes.map(async (node) => {
        const address = status?.members.find((member) => member.node === node.node)?.ip
        nodes.set(node.node, {
          ...(await this.node(node, jobs ?? [])),
          ...defined({address, rootBytes: node.diskBytes}),
        })
      }),
    )

    // The backups are listed after the tasks, so that the list has the backups of every run that has ended.
    const answering = resources.nodes.filter(({node}) => nodes.get(node)?.isOnline)
    const {backups, unseen} = await pve
      .service(BackupInventoryService)
      .survey({...resources, nodes: answering}, {permissions, timeoutMs: requests.timeoutMs})
    for (const {node, reason, storage} of unseen) {
      this.skipped.push({check: `backups on ${storage} of ${node}`, reason})
    }

    const seesAllGuests =
      this.require('guests that are hidden from this login', '/vms', 'VM.Audit') && (await this.seesListedGuests(jobs))
    const seesAllStorages = this.require('storages that are hidden from this login', '/storage', 'Datastore.Audit')
    const limited = new Set(backups.filter(({detailsHidden}) => detailsHidden).map(({storage}) => storage))
    for (const storage of limited) {
      const privileges = ['VM.Backup on /vms', `Datastore.AllocateSpace on /storage/${storage}`]
      this.lacks(`owner, disks, size, verification and key of the backups on ${storage}`, privileges)
    }

    const auditedJobs = jobs && (await Promise.all(jobs.map((job) => this.withDefaults(job, storages ?? [], nodes))))
    const sleeping = auditedJobs?.filter((job) => isAsleep(job, {nodes, storages: storages ?? []}))
    for (const storage of new Set(sleeping?.map((job) => job.storage))) {
      this.skipped.push({
        check: `backups on ${storage}`,
        reason: 'the storage is disabled, so only the log of the last run was read',
      })
    }

    const hasDisabled = storages?.some(({content, enabled}) => !enabled && content.includes('backup'))
    const hasUnlisted = unseen.some(({node}) => nodes.get(node)?.isOnline)
    const recentRuns = hasDisabled || hasUnlisted ? await this.recentRuns(nodes) : undefined
    return defined({
      nowMs: pve.serverClock.now(),
      guests: resources.guests,
      seesAllGuests,
      seesAllStorages: seesAllStorages && storages !== undefined,
      nodes,
      jobs: auditedJobs,
      storages: storages ?? [],
      usage: resources.storages,
      unlisted: unseen,
      recentRuns,
      backups,
      notifications,
      skipped: this.skipped.toSorted((a, b) => a.check.localeCompare(b.check, 'en')),
    })
  }

  private async jobs(): Promise<BackupJob[] | undefined> {
    const visibility = this.pve.service(Visibility)
    const request = this.pve
      .repository(JobRepository)
      .list()
      .map((listed) => visibility.withHiddenPools(listed))
    const jobs = await this.attempt('backup jobs', 'Sys.Audit on /', request)
    for (const {id, isPoolHidden, pool} of jobs ?? []) {
      if (isPoolHidden) this.lacks(`the guests of job ${id}`, [`${POOL_AUDIT} on /pool/${pool}`])
    }

    return jobs
  }

  /** False if a job lists a guest that NoAccess hides, on it or on its pool. The list of permissions omits such paths. */
  private async seesListedGuests(jobs: readonly BackupJob[] = []): Promise<boolean> {
    const listed = new Set(jobs.flatMap(({vmids = []}) => vmids))
    for (const {vmid} of this.resources.guests) listed.delete(vmid)

    for (const vmid of listed) {
      const [check, path] = [`guest ${vmid}`, `/vms/${vmid}`]
      const held = await this.attempt(
        check,
        `VM.Audit on ${path}`,
        this.pve.repository(AccessRepository).permissions(path),
      )
      if (held === undefined) return false
      if (!hasPrivilege(held, path, 'VM.Audit')) {
        this.lacks(check, [`VM.Audit on ${path}`])
        return false
      }
    }

    return true
  }

  private async node({node, status}: ClusterNode, jobs: readonly BackupJob[]): Promise<NodeFacts> {
    const check = `backup runs on ${node}`
    if (status === 'offline') {
      this.skipped.push({check, reason: 'the node is offline'})
      return {isOnline: false}
    }

    const local = jobsOnNode(jobs, node, this.resources.guests)
    const history = await this.requests.send(node, () => this.pve.service(JobHistoryService).read(node, local))
    if (history.isErr()) {
      this.skip(check, `Sys.Audit on /nodes/${node}`, history.error)
      return {isOnline: !isOutcomeUnknown(history.error) && history.error.kind !== 'node-offline'}
    }

    for (const [id, runs] of history.value.runs) {
      if (runs.some(({log, state}) => log === undefined && state !== 'running')) {
        this.skipped.push({check: `the last run of job ${id} on ${node}`, reason: 'its log cannot be read'})
      }
    }

    return {isOnline: true, history: history.value}
  }

  private recentRuns(nodes: ReadonlyMap<string, NodeFacts>): Promise<BackupTask[]> {
    const service = this.pve.service(JobHistoryService)
    const tasks = [...nodes.values()].flatMap(({history}) => {
      const backups = history?.tasks.filter(({type}) => type === 'vzdump') ?? []
      // A task for several guests has no ID.
      const byGuest = Map.groupBy(backups, ({id = ''}) => id)
      return [...byGuest].flatMap(([id, group]) => group.slice(0, id === '' ? MAX_LOGS.several : MAX_LOGS.single))
    })
    return Promise.all(
      tasks.map(async (task) => {
        const answer = await this.requests.send(task.node, async () => ok(await service.withLog(task)))
        return answer.unwrapOr(task)
      }),
    )
  }

  /** A job takes the settings that it lacks from the node's `vzdump.conf` and from the storage. */
  private async withDefaults(
    job: BackupJob,
    storages: readonly StorageDefinition[],
    nodes: ReadonlyMap<string, NodeFacts>,
  ): Promise<AuditedJob> {
    const node = guestsOfJob(job, this.resources.guests).find((guest) => nodes.get(guest.node)?.isOnline)?.node
    if (!job.enabled || node === undefined) return {...job, storage: job.storage ?? 'local'}

    const answer = await this.requests.send(node, () =>
      this.pve.repository(BackupRepository).defaults(node, job.storage),
    )
    const defaults = answer.unwrapOr(undefined)
    const storage = job.storage ?? defaults?.storage ?? 'local'
    const rules =
      defaults?.keep ?? storages.find((candidate) => candidate.storage === storage)?.options['prune-backups']
    const excluded = [job.options['exclude-path'] ?? defaults?.excludePath ?? []].flat()
    return {
      ...job,
      storage,
      keep: job.keep ?? parseRetention(String(rules ?? 'keep-all=1')).unwrapOr({}),
      excludedPaths: excluded.flatMap((text) => String(text).split(/[\0\n]/)).filter((path) => path !== ''),
      hasHook: (job.options['script'] ?? defaults?.script) !== undefined,
    }
  }

  private async attempt<T>(
    check: string,
    privilege: string,
    request: PromiseLike<Result<T, Failure>>,
  ): Promise<T | undefined> {
    const result = await within(request, this.requests.timeoutMs)
    if (result.isErr()) this.skip(check, privilege, result.error)
    return result.unwrapOr(undefined)
  }

  private require(check: string, path: string, privilege: string): boolean {
    const isGranted = hasPrivilege(this.permissions, `${path}/*`, privilege)
    if (!isGranted) this.lacks(check, [`${privilege} on ${path}`])
    return isGranted
  }

  private skip(check: string, privilege: string, {kind, message}: Failure): void {
    if (kind === 'permission') this.lacks(check, [privilege])
    else this.skipped.push({check, reason: message})
  }

  private lacks(check: string, privileges: readonly string[]): void {
    this.skipped.push({check, reason: `needs ${privileges.join(' and ')}`, privileges})
  }
}
