import {err, ok, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {failure, type Failure} from '../../domain/failure.js'
import {guestNameOrId} from '../../domain/guest.js'
import {guestsOfJob, optionText, type BackupJob, type JobOptions, type JobParameters} from '../../domain/job/job.js'
import {nodeNotFound} from '../../domain/node/node.js'

/**
 * Problems that Proxmox VE only finds when the job runs. An unknown or unsuitable storage or node is a failure if this
 * change sets it, because the job would never make a backup. If the job already has it, it is a warning: a storage may
 * be disabled while its server sleeps.
 * @param before the job before the change; undefined for a new job
 * @param mayGetGuests true if the same command creates or changes guests
 */
export function jobWarnings(
  job: JobOptions,
  before: Pick<JobOptions, 'node' | 'storage'> | undefined,
  resources: ClusterResources,
  hiddenPools: ReadonlyMap<string, Failure>,
  mayGetGuests = false,
): Result<string[], Failure> {
  const {guests, nodes, storages} = resources
  const warnings: string[] = []
  if (job.node !== undefined && !nodes.some(({node}) => node === job.node)) {
    const unknown = nodeNotFound(job.node, nodes)
    if (job.node !== before?.node) return err({...unknown, details: {field: 'node', value: job.node}})

    warnings.push(unknown.message)
  }

  const {vmids, all = false, pool, exclude = [], node} = job
  const selection = {all, exclude, ...(vmids !== undefined && {vmids}), ...(pool !== undefined && {pool})}
  const saved = guestsOfJob({...selection, ...(node !== undefined && {node})}, guests)
  const hidden = pool === undefined ? undefined : hiddenPools.get(pool)
  if (saved.length === 0 && !mayGetGuests) warnings.push(hidden?.message ?? 'this job includes no existing guest')

  const elsewhere =
    node === undefined || vmids === undefined
      ? []
      : guestsOfJob(selection, guests).filter((guest) => guest.node !== node)
  if (elsewhere.length > 0) {
    warnings.push(
      `not backed up, because the job is restricted to ${node ?? ''}: ${elsewhere.map((guest) => guest.name ?? guest.vmid).join(', ')}`,
    )
  }

  if (job.storage === undefined) return ok(warnings)

  const places = storages.filter(({storage}) => storage === job.storage)
  if (!places.some(({content}) => content.includes('backup'))) {
    const unusable = noBackups(job.storage, places.length > 0, resources)
    return job.storage === before?.storage ? ok([...warnings, unusable.message]) : err(unusable)
  }

  const missing = [...new Set(saved.map((guest) => guest.node))].filter(
    (nodeName) => !places.some((place) => place.node === nodeName),
  )
  for (const nodeName of missing) {
    const names = saved.filter((guest) => guest.node === nodeName).map((guest) => guestNameOrId(guest))
    warnings.push(`storage ${job.storage} is not on node ${nodeName}: the job will fail there for ${names.join(', ')}`)
  }

  return ok(warnings)
}

function noBackups(storage: string, known: boolean, {storages}: ClusterResources): Failure {
  const suitable = [
    ...new Set(storages.filter(({content}) => content.includes('backup')).map((nodeStorage) => nodeStorage.storage)),
  ].sort()
  return failure(
    known ? 'refused' : 'not-found',
    known ? `storage "${storage}" does not hold backups` : `storage "${storage}" not found, disabled or not accessible`,
    {
      hint: `Storages for backups: ${suitable.join(', ') || 'none'}`,
      details: {field: 'storage', value: storage, reason: known ? 'storage-content' : 'storage-unknown'},
    },
  )
}

/** The API parameters that decide which guests a job backs up, when, and to which storage. */
const IDENTIFYING_KEYS = ['all', 'exclude', 'node', 'pool', 'schedule', 'storage', 'vmid']

/** Returns a warning if one of the jobs has the same guests, schedule and storage as the parameters of a new job. */
export function duplicateWarnings(parameters: JobParameters, jobs: readonly BackupJob[]): string[] {
  const sortedItems = (key: string, value: unknown) => optionText(key, value)?.split(',').sort().join(',')
  const same = jobs.find(({options}) =>
    IDENTIFYING_KEYS.every((key) => sortedItems(key, options[key]) === sortedItems(key, parameters[key])),
  )
  if (same === undefined) return []
  return [
    `backup job ${same.id} already has the same guests, schedule and storage; to avoid a duplicate, use --id with --if-not-exists`,
  ]
}
