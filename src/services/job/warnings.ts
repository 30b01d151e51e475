import {nameOf} from '../../domain/guest.js'
import {err, ok, type Result} from 'neverthrow'
import {guestsOfJob, type JobOptions} from '../../domain/job/job.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {failure, type Failure} from '../../domain/failure.js'
import {nodeNotFound} from '../../domain/node/node.js'

/** Problems that Proxmox VE only finds when the job runs. An unknown storage or node is a failure. */
export function jobWarnings(job: JobOptions, resources: ClusterResources): Result<string[], Failure> {
  const {guests, nodes, storages} = resources
  if (job.node !== undefined && !nodes.some(({node}) => node === job.node)) {
    return err({...nodeNotFound(job.node, nodes), details: {field: 'node', value: job.node}})
  }

  const {vmids, all = false, pool, exclude = [], node} = job
  const selection = {all, exclude, ...(vmids !== undefined && {vmids}), ...(pool !== undefined && {pool})}
  const saved = guestsOfJob({...selection, ...(node !== undefined && {node})}, guests)
  const warnings: string[] = []
  if (saved.length === 0) warnings.push('this job includes no existing guest')
  const elsewhere =
    node === undefined || vmids === undefined
      ? []
      : guestsOfJob(selection, guests).filter((guest) => guest.node !== node)
  if (elsewhere.length > 0)
    warnings.push(
      `not backed up, because the job is restricted to ${node ?? ''}: ${elsewhere.map((guest) => guest.name ?? guest.vmid).join(', ')}`,
    )
  if (job.storage === undefined) return ok(warnings)
  const places = storages.filter(({storage}) => storage === job.storage)
  if (!places.some(({content}) => content.includes('backup')))
    return err(noBackups(job.storage, places.length > 0, resources))
  const missing = [...new Set(saved.map((guest) => guest.node))].filter(
    (nodeName) => !places.some((place) => place.node === nodeName),
  )
  for (const nodeName of missing) {
    const names = saved.filter((guest) => guest.node === nodeName).map((guest) => nameOf(guest))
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
