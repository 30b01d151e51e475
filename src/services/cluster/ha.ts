import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import type {HaStatus} from '../../domain/cluster/health.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {awakeTime} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import {ClusterInfoRepository} from '../../repositories/cluster/cluster.js'
import {HaRepository, type HaSettings} from '../../repositories/cluster/ha.js'
import {guestChange, type GuestChange} from '../lookup/guests.js'
import {makePlan, type ApplyOptions, type Plan} from '../operation/plan.js'
import {Service} from '../service.js'

/** A guest that HA manages. */
export interface HaGuest {
  readonly vmid: number
  readonly name?: string
  readonly node?: string
  /** The requested state: `started`, `stopped`, `disabled` or `ignored`. */
  readonly requested: string
  /** State in the HA manager: `started`, `migrate`, `error` …; absent for a guest that it has not processed yet. */
  readonly state?: string
}

export interface HaPreview {
  readonly managed: boolean
  readonly changed: boolean
  readonly settings?: HaSettings
}

/** Time limit for changes. The HA manager and the nodes each work in rounds of 10 s. */
const LIMIT_MS = 120_000
const POLL_MS = 1000

/** Manages the guests that HA controls. A change is finished when the HA manager has applied it. */
export class HaService extends Service {
  private readonly ha = this.pve.repository(HaRepository)
  private readonly info = this.pve.repository(ClusterInfoRepository)

  list(): ResultAsync<HaGuest[], Failure> {
    return ResultAsync.combine([this.ha.members(), this.info.ha(), this.cluster.resources('vm')] as const).map(
      ([members, {services}, {guests}]) =>
        members
          .map(({sid, state, vmid}): HaGuest => {
            const guest = guests.find((candidate) => candidate.vmid === vmid)
            return defined({
              vmid,
              name: guest?.name,
              node: guest?.node,
              requested: state,
              state: services.find(({id}) => id === sid)?.state,
            })
          })
          .sort((a, b) => a.vmid - b.vmid),
    )
  }

  status(): ResultAsync<HaStatus, Failure> {
    return this.info.ha()
  }

  /** Adds a guest to HA, or changes its HA settings. */
  planAdd(guest: Guest, settings: HaSettings): ResultAsync<Plan<HaPreview, GuestChange>, Failure> {
    return this.ha.members().map((members) => {
      const known = members.find(({vmid}) => vmid === guest.vmid)
      const changes = known === undefined || Object.keys(settings).length > 0
      const wanted = settings.state ?? known?.state ?? 'started'
      return makePlan<HaPreview, GuestChange>({
        preview: {managed: true, changed: changes, settings},
        changes,
        apply: (options) =>
          changes
            ? (known === undefined ? this.ha.add(guest, settings) : this.ha.change(known.sid, settings))
                .andThen(() => this.waitForState(guest, wanted, options))
                .map(() => guestChange(guest, wanted, true))
            : okAsync(guestChange(guest, 'managed by HA', false)),
      })
    })
  }

  /** Removes a guest from HA. The guest itself is not changed. */
  planRemove(guest: Guest): ResultAsync<Plan<HaPreview, GuestChange>, Failure> {
    return this.ha.members().map((members) => {
      const known = members.find(({vmid}) => vmid === guest.vmid)
      const changes = known !== undefined
      return makePlan<HaPreview, GuestChange>({
        preview: {managed: false, changed: changes},
        changes,
        apply: (options) =>
          known === undefined
            ? okAsync(guestChange(guest, 'not managed by HA', false))
            : this.ha
                .remove(known.sid)
                .andThen(() => this.waitForState(guest, undefined, options))
                .map(() => guestChange(guest, guest.status, true)),
      })
    })
  }

  /** Waits until the HA manager reports the given state, or no longer lists the guest. */
  private waitForState(
    guest: Guest,
    wanted: string | undefined,
    {deadline, detach = false, signal}: ApplyOptions,
  ): ResultAsync<void, Failure> {
    if (detach) return okAsync(undefined)

    let state: string | undefined
    const poll = async (): Promise<Result<void, Failure> | undefined> => {
      const seen = await this.info.ha()
      if (seen.isErr()) return err(seen.error)

      state = seen.value.services.find(({id}) => id.endsWith(`:${guest.vmid}`))?.state
      if (state === wanted || wanted === 'ignored' || (wanted === 'enabled' && state === 'started')) {
        return ok(undefined)
      }

      // Disabling or removing a guest clears its error, but only in the manager's next round.
      const clearsError = wanted === 'disabled' || wanted === undefined
      return state === 'error' && !clearsError
        ? fail('task-failed', `HA cannot bring ${guestLabel(guest)} into the state "${wanted}"`, {
            hint: prose`Fix the cause, then run: ${homelab`proxmox ha set ${guest.vmid} --state disabled`}, and repeat it with --state started`,
          })
        : undefined
    }

    const late = (why: 'interrupted' | 'timeout'): Result<void, Failure> =>
      why === 'interrupted'
        ? fail(why, 'interrupted; HA is still applying the change')
        : fail(why, `HA has not applied the change to ${guestLabel(guest)} yet: ${state ?? 'not seen'}`, {
            hint: prose`To see its state: ${homelab`proxmox ha list`}`,
          })
    const {clock} = this
    const end = Math.min(deadline, awakeTime(clock) + LIMIT_MS)
    return new ResultAsync(until(poll, {clock, deadline: end, late, pauseMs: POLL_MS, signal}))
  }
}
