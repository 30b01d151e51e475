import {err, okAsync, ResultAsync} from 'neverthrow'
import type {Backup} from '../../domain/backup/backup.js'
import {coverageOf, excludedDisks, isUsable, type Coverage, type ExcludedDisk} from '../../domain/backup/coverage.js'
import {guestsOfJob, type BackupJob} from '../../domain/job/job.js'
import type {Failure} from '../../domain/failure.js'
import {nameOf, guestOnNode, type Guest, type GuestOnNode} from '../../domain/guest.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {BackupInventoryService, type UnlistedStorage} from './find.js'
import {BackupOwnerService, type OwnBackup} from './owner.js'
import {GuestService} from '../lookup/guests.js'
import {NodeLimit} from '../operation/node-limit.js'
import {isInFuture} from '../../domain/time/clock.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {Service} from '../service.js'

export interface GuestCoverage extends GuestOnNode {
  readonly template: boolean
  readonly coverage: Coverage
  /** Enabled jobs that include the guest. */
  readonly jobs: readonly string[]
  readonly disabledJobs?: readonly string[]
  /** Age of the newest usable backup. */
  readonly ageSeconds?: number
  readonly newest?: Pick<Backup, 'storage' | 'time' | 'volume'>
  readonly excludedDisks: readonly ExcludedDisk[]
  /** Newer backups with the same VMID that belong to another guest, e.g. of another server on shared storage. */
  readonly foreignBackups?: readonly string[]
  /** Why the owner of a newer backup could not be verified. */
  readonly unverified?: string
}

export interface CoverageQuery {
  readonly names: readonly string[]
  readonly selectors: readonly string[]
  readonly maxAgeSeconds?: number
  readonly templates: boolean
}

export interface CoverageReport {
  readonly guests: readonly GuestCoverage[]
  /** Storages that could not be listed. */
  readonly unseen: readonly UnlistedStorage[]
  /** True if the backup jobs could not be read, which needs Sys.Audit on `/`. */
  readonly jobsUnseen: boolean
  /** Guests whose configuration could not be read. */
  readonly disksUnseen: readonly string[]
}

interface Jobs {
  readonly jobs: readonly BackupJob[]
  /** VMIDs without any job, according to the server. */
  readonly without: ReadonlySet<number>
}

interface Inspected {
  readonly guest: Guest
  /** Absent if the configuration could not be read. */
  readonly excluded?: readonly ExcludedDisk[]
  readonly own: OwnBackup<Backup>
  /** True if a backup is dated in the future, so that its age is unknown. */
  readonly isMisdated: boolean
}

/** Checks jobs and newest backups of guests. */
export class BackupCoverageService extends Service {
  private readonly backupJobs = this.pve.repository(JobRepository)
  private readonly inventory = this.pve.service(BackupInventoryService)
  private readonly finder = this.pve.service(GuestService)
  private readonly owners = this.pve.service(BackupOwnerService)
  private readonly limit = new NodeLimit()
  private readonly serverClock = this.pve.serverClock

  report(query: CoverageQuery, signal?: AbortSignal): ResultAsync<CoverageReport, Failure> {
    const {names, selectors} = query
    const all = names.length === 0 && selectors.length === 0
    return this.finder
      .select(undefined, {names, selectors, all})
      .andThen((chosen) => this.withTemplates(chosen, query, all))
      .andThen((guests) =>
        ResultAsync.combine([
          okAsync<readonly Guest[], Failure>(guests),
          this.inventory.list({}, undefined, signal),
          this.jobs(),
        ]),
      )
      .map(async ([guests, {backups, unseen}, jobs]) => {
        const inspected = await Promise.all(
          guests.map((guest) => this.limit.run(guest.node, () => this.inspect(guest, backups))),
        )
        return {
          guests: inspected.map((found) => this.ofGuest(found, unseen.length === 0, jobs, query)),
          unseen,
          jobsUnseen: jobs === undefined,
          disksUnseen: inspected.filter(({excluded}) => excluded === undefined).map(({guest}) => nameOf(guest)),
        }
      })
  }

  private withTemplates(
    chosen: readonly Guest[],
    {templates}: CoverageQuery,
    all: boolean,
  ): ResultAsync<readonly Guest[], Failure> {
    if (!templates || !all) return okAsync(chosen)
    return this.cluster.resources('vm').map(({guests}) => [...guests].sort((a, b) => a.vmid - b.vmid))
  }

  /** Reads the backup jobs; undefined if the login may not see them. */
  private jobs(): ResultAsync<Jobs | undefined, Failure> {
    return ResultAsync.combine([this.backupJobs.list(), this.backupJobs.notBackedUp()])
      .map(([jobs, without]): Jobs | undefined => ({jobs, without: new Set(without)}))
      .orElse((failed) => (failed.kind === 'permission' ? okAsync(undefined) : err(failed)))
  }

  private async inspect(guest: Guest, backups: readonly Backup[]): Promise<Inspected> {
    const {type, vmid} = guest
    const now = this.serverClock.now()
    const usable = backups.filter((backup) => backup.vmid === vmid && backup.type === type && isUsable(backup))
    const dated = usable.filter(({time}) => !isInFuture(Date.parse(time), now))
    const config = await followingMigration(this.cluster, guest, (there) => this.guests.config(there, {current: true}))
    return {
      guest,
      ...(config.isOk() && {excluded: excludedDisks(type, config.value)}),
      own: await this.owners.newest(type, config, dated),
      isMisdated: dated.length < usable.length,
    }
  }

  private ofGuest(
    {excluded = [], guest, isMisdated, own: {foreign, newest, unverified}}: Inspected,
    complete: boolean,
    jobs: Jobs | undefined,
    {maxAgeSeconds}: CoverageQuery,
  ): GuestCoverage {
    const {vmid, template} = guest
    const now = this.serverClock.now()
    const ageSeconds =
      newest === undefined ? undefined : Math.max(0, Math.round((now - Date.parse(newest.time)) / 1000))
    const own =
      jobs?.without.has(vmid) === true ? [] : (jobs?.jobs ?? []).filter((job) => guestsOfJob(job, [guest]).length > 0)
    const disabled = own.filter(({enabled}) => !enabled).map(({id}) => id)
    return {
      ...guestOnNode(guest),
      template,
      coverage: coverageOf(ageSeconds, maxAgeSeconds, complete && !isMisdated && unverified === undefined),
      jobs: own.filter(({enabled}) => enabled).map(({id}) => id),
      ...(disabled.length > 0 && {disabledJobs: disabled}),
      ...(ageSeconds !== undefined && {ageSeconds}),
      ...(newest !== undefined && {newest: {storage: newest.storage, time: newest.time, volume: newest.volume}}),
      excludedDisks: excluded,
      ...(foreign.length > 0 && {foreignBackups: foreign.map(({volume}) => volume)}),
      ...(unverified !== undefined && {unverified: unverified.message}),
    }
  }
}
