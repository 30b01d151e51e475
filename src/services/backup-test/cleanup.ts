import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {parseTags, type Guest} from '../../domain/guest.js'
import {isClaimedRestore, type Claim} from '../../domain/restore-test/claim.js'
import {isCreationTask, testGuestTags, testRunOf} from '../../domain/restore-test/test-guest.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {uninterruptible, type WaitOptions} from '../operation/wait-options.js'
import {pendingTags} from '../restore-test/pending-tags.js'
import {TestGuestRemoval} from '../restore-test/removal.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'

/** The tasks of a test, apart from its restore and its consoles. */
const SHORT_TASK = /^(?:qm|vz)(?:config|start|stop|destroy)$/

/** Removes test guests. The same code runs after a test, after Ctrl-C and after a kill. */
export class TestCleanupService extends Service {
  /**
   * Stops the restore of a claim, and deletes its guest. Returns false if there is no guest that provably belongs to
   * the claim. Fails if the guest cannot be read or deleted.
   */
  remove(claim: Claim, waitOptions: WaitOptions): ResultAsync<boolean, Failure> {
    const {cluster, guests, pve, taskList} = this
    const {node, run, type, vmid} = claim
    const options = uninterruptible(waitOptions, this.clock)
    const taskService = pve.service(TaskService)
    return safeTry(async function* () {
      // The tags can prove a guest without its tasks.
      const listed = await taskList.list(node, {vmid})
      const tasks = listed.unwrapOr([])
      const creation = tasks.find(isCreationTask)
      const restore = creation !== undefined && isClaimedRestore(claim, creation) ? creation : undefined
      if (restore?.state === 'running') {
        // VMIDs are reused, so a task that the claim does not name may be another run's. The tags will tell.
        if (claim.upid === undefined) {
          yield* taskService.wait(restore.upid, `restore of the test guest ${vmid}`, waitOptions)
        } else {
          yield* taskService.planStop(restore.upid).andThen((stop) => stop.apply(options))
        }
      }

      for (const {upid} of tasks.filter((task) => task.state === 'running' && SHORT_TASK.test(task.type))) {
        yield* taskService.wait(upid, `a task of the test guest ${vmid}`, options)
      }

      const guest: Guest = {vmid, type, node, status: 'unknown', template: false, tags: []}
      const read = await followingMigration(cluster, guest, (current) => guests.config(current))
      if (read.isErr()) {
        // A login that is limited to a pool is refused the configuration of a guest that does not exist.
        const isGone = read.error.kind === 'not-found' || (await cluster.isFree(vmid).unwrapOr(false))
        return isGone ? ok(false) : err(read.error)
      }

      const config = read.value
      const tags = parseTags(String(config['tags'] ?? ''))
      const isLabeled =
        testRunOf(tags) === run ||
        String(config['description']).trim() === pendingTags(testGuestTags(run))['description']
      const removal = pve.service(TestGuestRemoval)
      if (!isLabeled && listed.isErr()) return err(listed.error)
      if (!isLabeled) return restore === undefined ? ok(false) : removal.deleteRemains(guest, restore.upid, options)

      yield* removal.delete({...guest, tags}, options)
      return ok(true)
    })
  }
}
