import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {awakeTime} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import {locateGuest} from '../lookup/follow-guest.js'
import {pollingOptions, reportAnswer, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {readHandedWork} from '../task/handed-work.js'
import {TaskService} from '../task/tasks.js'

/** How long HA may take to start a requested migration (docs/proxmox/cluster.md, "High availability"). */
const HA_GRACE_MS = 90_000
const POLL_MS = 2000
const HA_MOVING: ReadonlySet<string> = new Set(['migrate', 'relocate', 'request_stop'])

/** A migration that HA has accepted. */
interface HaMigration {
  /** The guest on the node that it leaves. */
  readonly guest: Guest
  readonly running: boolean
  /** Undefined if it is unknown. Any other node then counts. */
  readonly target: string | undefined
  readonly what: string
  /** The `hamigrate` task. */
  readonly upid: string
}

/** True while HA migrates or stops a guest. */
export function isHaBusy({haState = ''}: Guest): boolean {
  return HA_MOVING.has(haState)
}

/** Reads what became of a guest after a `hamigrate` task. */
export class HaArrival extends Service {
  /**
   * Waits until the guest is on the target in its final state, or certainly stays. For a guest that was running before,
   * `stopped` is not a final state. Fails like HA's migration task, or with `task-failed` if the login cannot see that.
   */
  wait(migration: HaMigration, options: WaitOptions): Promise<Result<Guest, Failure>> {
    const {guest, running, target, upid, what} = migration
    const requested = awakeTime(this.clock)
    let begun = false
    return until<Result<Guest, Failure>>(
      async () => {
        const found = await locateGuest(this.cluster, guest)
        reportAnswer(options, upid, found)
        if (found.isErr()) return found.error.kind === 'not-found' ? err(found.error) : undefined

        const {haState, node} = found.value
        const moving = isHaBusy(found.value) || (running && haState === 'stopped')
        const isOnTarget = target === undefined ? node !== guest.node : node === target
        begun ||= moving || node !== guest.node
        if (isOnTarget && !moving) return ok(found.value)
        if (haState === 'error') return err(notMoved(found.value, migration, 'HA reports the state "error"'))
        if (moving) return undefined

        const failed = await this.failureOfAttempt(migration, options)
        if (failed !== undefined) return err(failed)
        if (!begun && awakeTime(this.clock) - requested <= HA_GRACE_MS) return undefined

        const why = begun ? 'HA moved it to another node, or back' : 'HA did not start the migration'
        return err(notMoved(found.value, migration, why))
      },
      pollingOptions(options, this.clock, POLL_MS, `the HA manager's ${what}`, upid),
    )
  }

  /** HA's own task has the cause. It may also have failed before the first poll, which no state shows. */
  private async failureOfAttempt({upid, what}: HaMigration, options: WaitOptions): Promise<Failure | undefined> {
    const work = await readHandedWork(this.pve, upid)
    if (work.isErr() || work.value.attempt?.state !== 'failed') return undefined

    const ended = await this.pve.service(TaskService).waitOk(work.value.attempt.upid, what, options)
    return ended.isErr() ? ended.error : undefined
  }
}

function notMoved(guest: Guest, {target, upid}: HaMigration, why: string): Failure {
  const {haState, node, vmid} = guest
  return failure('task-failed', `${guestLabel(guest)} is on ${node} instead of ${target ?? 'another node'}: ${why}`, {
    hint: prose`HA rules or groups may forbid this node. See: ${homelab`proxmox ha status`}`,
    upid,
    details: defined({vmid, node, target, haState}),
  })
}
