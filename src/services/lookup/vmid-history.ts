import type {ResultAsync} from 'neverthrow'
import {backupStoragesToList} from '../../domain/backup/places.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {Failure} from '../../domain/failure.js'
import {backupTotals, type VmidHistory} from '../../domain/guest/vmid-history.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {isUnanswered} from '../../repositories/failure.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import {within} from '../operation/within.js'
import {Service} from '../service.js'

/** A backup server that is asleep must not hold up a command that does not need it. */
const TIMEOUT_MS = 2000
/** Long enough for one command. A daemon reads the history again. */
const MAX_AGE_MS = 5 * 60_000

interface Listing<Row> {
  readonly rows: readonly Row[]
  readonly unanswered: readonly string[]
}

/**
 * Reads the backups and backup jobs that stay with a VMID when its guest is deleted. It never fails: what the login may
 * not read is left out.
 */
export class VmidHistories extends Service {
  #last: {readonly atMs: number; readonly history: Promise<VmidHistory>} | undefined

  /** Sends one request for the jobs, and one for each active backup storage, all at once. */
  read(resources?: ClusterResources): Promise<VmidHistory> {
    const nowMs = this.clock.now()
    if (this.#last === undefined || nowMs - this.#last.atMs > MAX_AGE_MS) {
      this.#last = {atMs: nowMs, history: this.#read(resources)}
    }

    return this.#last.history
  }

  /** Like `read`, but without the jobs, and never cached. */
  async backups(known?: ClusterResources): Promise<Omit<VmidHistory, 'jobs'>> {
    const resources = known ?? (await this.cluster.resources().unwrapOr({nodes: [], guests: [], storages: []}))
    const repository = this.pve.repository(BackupRepository)
    const {requested} = backupStoragesToList(resources, {}).unwrapOr({requested: []})
    const listings = await Promise.all(
      requested.map(({nodes: [node = ''], storage}) => {
        const listed = repository.list(node, storage).map((backups) => backups.map((backup) => ({...backup, storage})))
        return listInTime(`storage ${storage}`, listed)
      }),
    )
    return {
      backups: backupTotals(listings.flatMap(({rows}) => rows)),
      unanswered: [...new Set(listings.flatMap(({unanswered}) => unanswered))],
    }
  }

  async #read(resources: ClusterResources | undefined): Promise<VmidHistory> {
    const [stored, listed] = await Promise.all([
      this.backups(resources),
      listInTime('the list of backup jobs', this.pve.repository(JobRepository).list()),
    ])

    const jobs = new Map<number, string[]>()
    for (const {exclude, id, vmids = []} of listed.rows) {
      for (const vmid of [...vmids, ...exclude]) jobs.set(vmid, [...(jobs.get(vmid) ?? []), id])
    }

    return {backups: stored.backups, jobs, unanswered: [...stored.unanswered, ...listed.unanswered]}
  }
}

function listInTime<Row>(source: string, request: ResultAsync<Row[], Failure>): Promise<Listing<Row>> {
  return within(request, TIMEOUT_MS).match(
    (rows) => ({rows, unanswered: []}),
    (failed) => ({rows: [], unanswered: isUnanswered(failed) ? [source] : []}),
  )
}
