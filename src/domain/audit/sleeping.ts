/**
 * A hook script or another program can wake a backup server for each run. Between runs, its storage is offline or
 * disabled, and only the task logs show what was saved.
 */

import type {BackupTask} from '../job/last-run.js'
import {storageNamed, type AuditedJob, type ClusterFacts, type GuestFacts} from './facts.js'
import {lifetimeOf} from './lifetime.js'

/** True if the job's storage is disabled, but a hook script or a successful last run suggests that it wakes up. */
export function isAsleep(job: AuditedJob, facts: Pick<ClusterFacts, 'nodes' | 'storages'>): boolean {
  if (storageNamed(facts, job.storage)?.enabled !== false) return false

  const outcomes = lastRunsOf(job, facts).flatMap(({log}) => [...(log?.guests.values() ?? [])])
  return job.hasHook === true || outcomes.some(({state}) => state === 'done')
}

/** Why the backups on an enabled storage could not be listed for this node. Undefined if they were listed. */
export function listingFailure(
  name: string,
  node: string,
  facts: ClusterFacts,
): ClusterFacts['unlisted'][number] | undefined {
  const isShared = storageNamed(facts, name)?.shared === true
  return facts.unlisted.find((entry) => entry.storage === name && (isShared || entry.node === node))
}

/**
 * The start of the last run that saved the guest to a storage that cannot be listed, in ms since 1970. 0 if there is none.
 * @param only the storage to consider. Default: all
 */
export function savedBeforeSleep({config, guest}: GuestFacts, facts: ClusterFacts, only?: string): number {
  const runs = facts.storages
    .filter(({storage}) => storage === (only ?? storage))
    .flatMap(({enabled, storage}) =>
      runsTo(storage, facts).filter(({node}) => !enabled || listingFailure(storage, node, facts) !== undefined),
    )
    .filter(({log}) => log?.guests.get(guest.vmid)?.state === 'done')
  const savedMs = Math.max(0, ...runs.map(({startedAt}) => Date.parse(startedAt)))
  // An earlier run saved another guest with this VMID.
  return savedMs > 0 && savedMs >= lifetimeOf(guest, config, facts).createdMs ? savedMs : 0
}

function runsTo(storage: string, {jobs = [], nodes, recentRuns = []}: ClusterFacts): BackupTask[] {
  return [
    ...jobs.filter((job) => job.storage === storage).flatMap((job) => lastRunsOf(job, {nodes})),
    ...recentRuns.filter(({log}) => log?.options?.get('storage') === storage),
  ]
}

function lastRunsOf({id}: AuditedJob, {nodes}: Pick<ClusterFacts, 'nodes'>): BackupTask[] {
  return [...nodes.values()].flatMap(({history}) => history?.runs.get(id) ?? [])
}
