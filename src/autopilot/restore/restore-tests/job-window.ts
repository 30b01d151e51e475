import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {estimateRestoreMs, jobConflict} from '../../../domain/restore-test/rules.js'
import {JobRepository} from '../../../repositories/cluster/jobs.js'
import {TaskRepository} from '../../../repositories/node/tasks.js'
import type {Pve} from '../../../repositories/pve.js'
import {Inventory} from '../../../services/lookup/inventory.js'

/** The time that a test guest may need to boot and pass its checks. */
const CHECKS_MS = 15 * 60_000

/**
 * Checks that a restore test fits between the cluster's backup jobs. A running job may prune the backup under test, and
 * a job for all guests would back up the test guest. Fails with `locked` and a reason for which the daemon retries.
 * @param test the size of the backup, and how long the test guest is kept afterwards
 */
export function checkJobWindow(
  pve: Pve,
  {delayMs, sizeBytes}: {readonly delayMs: number; readonly sizeBytes: number | undefined},
): ResultAsync<void, Failure> {
  const postpone = (why: string) => fail('locked', `postponed: ${why}`, {details: {reason: 'backup-job'}})
  return safeTry(async function* () {
    const jobs = await pve.repository(JobRepository).list().unwrapOr([])
    if (jobs.length === 0) return ok()

    const {nodes} = yield* pve.repository(Inventory).resources()
    const tasks = yield* pve.repository(TaskRepository).recent()
    // The tasks of a failed node stay listed as running.
    const online = new Set(nodes.filter(({status}) => status === 'online').map(({node}) => node))
    const running = tasks.find(({node, state, type}) => type === 'vzdump' && state === 'running' && online.has(node))
    if (running !== undefined) return postpone(`a backup is running on ${running.node}`)

    const endMs = pve.serverClock.now() + estimateRestoreMs(sizeBytes) + CHECKS_MS + delayMs
    const conflict = jobConflict(jobs, {endMs})
    return conflict === undefined ? ok() : postpone(conflict.message)
  })
}
