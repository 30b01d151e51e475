import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {FailureDetails, FailureReason} from '../../domain/failure-details.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {guestOnNode, guestLabel, type Guest, type GuestOnNode} from '../../domain/guest.js'
import type {AddressFilter} from '../../domain/guest/address.js'
import type {CurrentGuestStatus} from '../../domain/guest/current-status.js'
import {
  checkConditions,
  checkConditionByStatus,
  needsRunning,
  pending,
  type ConditionVerdict,
  type WaitCondition,
} from '../../domain/guest/wait-condition.js'
import {pollDelay} from '../../domain/task/task.js'
import {awakeTime} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import type {GuestRef} from '../../repositories/guest/guest-api.js'
import type {GuestChange} from '../lookup/guests.js'
import {NodeLimit} from '../operation/node-limit.js'
import type {Plan} from '../operation/plan.js'
import {reportAnswer, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {SilentAgentNote} from './silent-agent.js'
import {FATAL, GuestChecks} from './wait-checks.js'

/** The conditions to wait for. */
export interface WaitRequest {
  /** Never empty. */
  readonly conditions: readonly WaitCondition[]
  /** True if one of the conditions is enough. */
  readonly any: boolean
  /** Restricts which of the guest's addresses are used. */
  readonly addresses?: AddressFilter
  /** True if this command started the guest. The wait then fails if the guest stops again. */
  readonly startedByUs?: boolean
}

/** The last known state of a condition. */
export interface ConditionReport {
  readonly condition: string
  readonly met: boolean
  readonly lastSeen: string
}

/** Result of starting a guest, and of the conditions that the command waited for. */
export interface StartedGuest extends GuestChange {
  readonly address?: string
  readonly conditions?: readonly ConditionReport[]
}

/** Result of waiting for one guest. */
export interface WaitReport extends GuestOnNode {
  readonly status: string
  /** The address that met the condition `ip4`, or else `ip6`. */
  readonly address?: string
  readonly waitedSeconds: number
  readonly conditions: readonly ConditionReport[]
}

/** The current state of waiting for one guest. */
interface Wait {
  readonly request: WaitRequest
  readonly waitOptions: WaitOptions
  readonly begun: number
  readonly agentNote: SilentAgentNote
  /** The guest on its current node, which can change. */
  guest: GuestRef
  status: string
  /** When the guest was started, if it was running at the last check. Conditions that it has met since then are not checked again. */
  runningSince?: number
  readonly held: Map<WaitCondition, ConditionVerdict>
  verdicts: readonly ConditionVerdict[]
}

/** Waits until guests meet conditions. */
export class WaitService extends Service {
  private readonly checks = this.pve.service(GuestChecks)
  private readonly limit = new NodeLimit()

  /**
   * Waits until all conditions are met, or any of them. Each round sends one request for the guest's status, and further ones
   * only for conditions that need more. Lost connections and migrations do not end the wait.
   * @returns `timeout` or `interrupted` with the last state of each condition; `check-failed` if a condition can no longer be
   * met: the guest was deleted, its agent is disabled, cloud-init ended with an error
   */
  wait(guest: GuestRef, request: WaitRequest, waitOptions: WaitOptions): ResultAsync<WaitReport, Failure> {
    return checkConditions(request.conditions, guest.type, request.any).asyncAndThen(
      () => new ResultAsync(this.waitFor(guest, request, waitOptions)),
    )
  }

  /** Refuses conditions that the guest cannot meet, before it is started. */
  check(guest: GuestRef, request: WaitRequest): ResultAsync<void, Failure> {
    return this.steps(async function* () {
      yield* checkConditions(request.conditions, guest.type, request.any)
      const now = yield* await this.limit.run(guest.node, () => this.guests.current(guest))

      const verdicts = request.conditions.map(
        (condition) => checkConditionByStatus(condition, {...now, status: 'running'}) ?? pending(''),
      )
      const hopeless = whyImpossible(request, verdicts)
      if (hopeless !== undefined) return fail('check-failed', `${guestLabel(guest)}: ${hopeless}; nothing was started`)
      return ok()
    })
  }

  /** Extends a plan that starts a guest, so that it also waits for the conditions. */
  afterStart<P extends object>(
    start: Plan<P, GuestChange>,
    guest: Guest,
    conditions: readonly WaitCondition[],
  ): Plan<P, StartedGuest> {
    const request = {conditions, any: false, startedByUs: true}
    return {
      ...start,
      apply: (options) =>
        start.apply(options).andThen((change): ResultAsync<StartedGuest, Failure> =>
          conditions.length === 0
            ? okAsync(change)
            : this.wait({...guest, node: change.node}, request, options)
                .map(({address, conditions: met, node, status}) => ({
                  ...change,
                  node,
                  status,
                  ...defined({address}),
                  conditions: met,
                }))
                .mapErr((failed) => ({...failed, message: `started, but ${failed.message}`})),
        ),
    }
  }

  private async waitFor(
    guest: GuestRef,
    request: WaitRequest,
    waitOptions: WaitOptions,
  ): Promise<Result<WaitReport, Failure>> {
    const wait: Wait = {
      request,
      waitOptions,
      begun: this.clock.now(),
      agentNote: new SilentAgentNote(guest, this.clock, waitOptions),
      guest,
      status: 'unknown',
      held: new Map(),
      verdicts: request.conditions.map(() => pending('nothing yet')),
    }
    const {clock} = this
    const {deadline, onStep, pollIntervalMs, signal} = waitOptions
    return until(
      async () => {
        const over = await this.round(wait)
        return isStopped(wait) ? undefined : over
      },
      {
        clock,
        deadline,
        signal,
        late: (why) => err(this.unfinished(wait, why)),
        pauseMs(polls) {
          onStep?.({text: `${guest.name ?? guest.vmid}: wait for ${missing(wait)}`})
          return Math.min(pollIntervalMs ?? pollDelay(polls), deadline - awakeTime(clock))
        },
      },
    )
  }

  /** Checks all conditions once; undefined to continue waiting. */
  private async round(wait: Wait): Promise<Result<WaitReport, Failure> | undefined> {
    const now = await this.limit.run(wait.guest.node, () => this.guests.current(wait.guest))
    reportAnswer(wait.waitOptions, String(wait.guest.vmid), now)
    if (now.isErr()) return isStopped(wait) ? undefined : this.unseen(wait, now.error)

    this.follow(wait, now.value)

    const verdicts: ConditionVerdict[] = []
    const checker = this.checks.at(wait.guest, now.value, wait.waitOptions, wait.request.addresses)
    for (const condition of wait.request.conditions) {
      const seen =
        evaluateStatus(condition, now.value, wait.request) ??
        wait.held.get(condition) ??
        (await checker.judge(condition))
      // A request aborted by Ctrl-C says nothing about the guest, so keep the previous state.
      if (isStopped(wait)) return undefined
      if ('kind' in seen) return err(seen)

      verdicts.push(seen)
      if (seen.state === 'met' && needsRunning(condition)) wait.held.set(condition, seen)
    }

    wait.verdicts = verdicts
    const isMet = ({state}: ConditionVerdict): boolean => state === 'met'
    if (wait.request.any ? verdicts.some(isMet) : verdicts.every(isMet)) return ok(this.report(wait))

    const hopeless = whyImpossible(wait.request, verdicts)
    if (hopeless !== undefined) return err(this.failed(wait, hopeless))

    wait.agentNote.record(verdicts.some(({isAgentSilent}) => isAgentSilent === true))
    return undefined
  }

  /** Updates the status of the guest. After a restart, all conditions must be checked again. */
  private follow(wait: Wait, {status, uptimeSeconds = 0}: CurrentGuestStatus): void {
    const since = this.clock.now() - uptimeSeconds * 1000
    const restarted = wait.runningSince !== undefined && since > wait.runningSince + RESTART_MARGIN_MS
    if (status !== 'running' || restarted) wait.held.clear()
    if (status === 'running') wait.runningSince = since

    wait.status = status
  }

  /** Handles a failed status request: the guest was deleted or migrated, or the connection is interrupted. */
  private async unseen(wait: Wait, why: Failure): Promise<Result<WaitReport, Failure> | undefined> {
    if (FATAL.has(why.kind)) return err(why)
    if (why.kind === 'not-found') {
      const listed = await this.cluster.resources('vm')
      const found = listed.isOk() ? listed.value.guests.find(({vmid}) => vmid === wait.guest.vmid) : undefined
      if (listed.isOk() && found?.type !== wait.guest.type) {
        return err(this.failed(wait, 'it was deleted in the meantime', 'deleted'))
      }

      if (found !== undefined) wait.guest = {...wait.guest, node: found.node}
    }

    wait.verdicts = wait.verdicts.map(() => pending(`no answer: ${why.message}`))
    return undefined
  }

  private report(wait: Wait): WaitReport {
    return {
      ...guestOnNode(wait.guest),
      status: wait.status,
      ...defined({address: metAddress(wait, 'ip4') ?? metAddress(wait, 'ip6')}),
      waitedSeconds: this.waited(wait),
      conditions: reports(wait),
    }
  }

  private failed(wait: Wait, why: string, reason: FailureReason = 'impossible'): Failure {
    return failure('check-failed', `cannot wait for ${guestLabel(wait.guest)}: ${why}`, {
      ...defined({hint: wait.verdicts.find(({hint}) => hint !== undefined)?.hint}),
      details: this.details(wait, reason),
    })
  }

  private unfinished(wait: Wait, kind: 'interrupted' | 'timeout'): Failure {
    const how = kind === 'timeout' ? `waited ${this.waited(wait)}s` : 'interrupted while waiting'
    return failure(kind, `${how} for ${guestLabel(wait.guest)}; still missing: ${missing(wait)}`, {
      ...(kind === 'timeout' && {hint: 'Use a longer --timeout'}),
      details: this.details(wait, kind),
    })
  }

  private details(wait: Wait, reason: FailureReason): FailureDetails {
    const {vmid, node} = wait.guest
    return {reason, vmid, node, status: wait.status, waitedSeconds: this.waited(wait), conditions: reports(wait)}
  }

  private waited({begun}: Wait): number {
    return Math.round((this.clock.now() - begun) / 100) / 10
  }
}

/**
 * Evaluates a condition against the guest's status. A guest that this command started and that has stopped again will
 * stay stopped, unless HA restarts it.
 */
function evaluateStatus(
  condition: WaitCondition,
  now: CurrentGuestStatus,
  {startedByUs}: WaitRequest,
): ConditionVerdict | undefined {
  const isOver = startedByUs === true && now.status === 'stopped' && now.lock === undefined && !now.haManaged
  return isOver && needsRunning(condition)
    ? {state: 'impossible', seen: 'it has stopped again'}
    : checkConditionByStatus(condition, now)
}

/**
 * Start times that differ by less than this do not indicate a restart, because uptimes are whole seconds and responses
 * take time.
 */
const RESTART_MARGIN_MS = 5000

function isStopped({waitOptions}: Wait): boolean {
  return waitOptions.signal?.aborted === true
}

function metAddress({request, verdicts}: Wait, family: 'ip4' | 'ip6'): string | undefined {
  return verdicts.find(({state}, index) => state === 'met' && request.conditions[index]?.kind === family)?.seen
}

function reports({request, verdicts}: Wait): ConditionReport[] {
  return request.conditions.map(({text}, index) => {
    const {state, seen} = verdicts[index] ?? pending('nothing yet')
    return {condition: text, met: state === 'met', lastSeen: seen}
  })
}

function missing(wait: Wait): string {
  return reports(wait)
    .filter(({met}) => !met)
    .map(({condition, lastSeen}) => `${condition} (last seen: ${lastSeen})`)
    .join(wait.request.any ? ' or ' : ', ')
}

/** Why the wait can never succeed. With `any`, that is only the case if none of the conditions can be met. */
function whyImpossible({conditions, any}: WaitRequest, verdicts: readonly ConditionVerdict[]): string | undefined {
  const impossible = verdicts.flatMap(({state, seen}, index) =>
    state === 'impossible' ? [`${conditions[index]?.text ?? ''}: ${seen}`] : [],
  )
  const isOver = any ? impossible.length === verdicts.length : impossible.length > 0
  return isOver ? impossible.join('; ') : undefined
}
