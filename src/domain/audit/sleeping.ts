/**
 * A hook script can wake a backup server and enable its storage for each run, as Proxmox's example hook does. Between
 * runs, only the task log shows what was saved.
 */
import {storageNamed, type AuditedJob, type ClusterFacts, type GuestFacts} from './facts.js'
import {lifetimeOf} from './lifetime.js'

export function isAsleep(job: AuditedJob, facts: Pick<ClusterFacts, 'storages'>): boolean {
  return job.hasHook === true && storageNamed(facts, job.storage)?.enabled === false
}

/** The start of the last run that saved the guest to a storage that now sleeps, in ms since 1970. 0 if there is none. */
export function savedBeforeSleep(
  {config, guest}: GuestFacts,
  jobs: readonly AuditedJob[],
  facts: ClusterFacts,
): number {
  const histories = [...facts.nodes.values()].flatMap(({history}) => history ?? [])
  const runs = jobs
    .filter((job) => isAsleep(job, facts))
    .flatMap(({id}) => histories.flatMap((history) => history.runs.get(id) ?? []))
    .filter(({log}) => log?.guests.get(guest.vmid)?.state === 'done')
  const savedMs = Math.max(0, ...runs.map(({startedAt}) => Date.parse(startedAt)))
  // An earlier run saved another guest with this VMID.
  return savedMs > 0 && savedMs >= lifetimeOf(guest, config, facts).createdMs ? savedMs : 0
}
