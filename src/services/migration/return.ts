import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {EXIT_CODES, failureExitCode, failure, type Failure} from '../../domain/failure.js'
import {guestLabel, guestRef, type GuestRef} from '../../domain/guest.js'
import {withMaintenance} from '../../domain/migration/drain.js'
import {originsOf, withoutStep, type DrainJournal, type DrainStep} from '../../domain/migration/journal.js'
import {blockedText, type BlockedGuest, type PlannedMove} from '../../domain/migration/plan.js'
import {moveModeOf} from '../../domain/migration/preconditions.js'
import {haReturns, planReturn, type PlannedStart, type ReturnPlan} from '../../domain/migration/return.js'
import {inMaintenance, maintenanceCommand} from '../../domain/node/node.js'
import type {PlacementPolicy} from '../../domain/placement/reach.js'
import {seriesDeletions} from '../../domain/placement/series.js'
import {homelab, prose, runOn, sentences} from '../../domain/text/advice.js'
import type {Pve} from '../../repositories/pve.js'
import {inOrder} from '../operation/in-order.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {PlacementFactsService} from '../placement/facts.js'
import {Service} from '../service.js'
import type {DrainSettings} from './drain.js'
import {JournalKeeper} from './journal.js'
import {JournalledMoves} from './journalled-moves.js'
import {MaintenanceMode} from './maintenance.js'
import {DrainWatch} from './watch.js'

/** The plan for moving guests back to a drained node. */
export interface NodeReturnPlan extends Pick<ReturnPlan, 'blocked' | 'gone' | 'home' | 'moves' | 'starts'> {
  readonly node: string
  /** True if the drain has enabled the maintenance mode, which ends now. */
  readonly maintenance: boolean
  /** Guests that HA moves back. */
  readonly byHa: readonly GuestRef[]
  /** False if there is no journal of a drain of this node. */
  readonly known: boolean
}

interface ReturnFailure extends GuestRef {
  readonly error: Failure
}

export interface Returned extends TaskResult {
  readonly node: string
  readonly changed: boolean
  /** True if all guests are back; then the journal of the drain is removed. */
  readonly complete: boolean
  readonly moved: readonly (GuestRef & {readonly from: string})[]
  readonly started: readonly GuestRef[]
  readonly blocked: readonly BlockedGuest[]
  readonly failed: readonly ReturnFailure[]
  readonly gone: readonly number[]
}

/** Moves guests back after a drain, and starts those that it shut down. */
export class ReturnService extends Service {
  private readonly facts = this.pve.service(PlacementFactsService)
  private readonly watch = this.pve.service(DrainWatch)

  constructor(
    pve: Pve,
    private readonly settings: DrainSettings,
  ) {
    super(pve)
  }

  /** Plans the return. First waits for migrations that an earlier run started. */
  async plan(
    node: string,
    parallel: number,
    waitOptions: WaitOptions,
    back: Returned['moved'] = [],
  ): Promise<Result<Plan<NodeReturnPlan, Returned>, Failure>> {
    const read = this.settings.journals(node).read()
    if (read.isErr()) return err(read.error)

    const ready = await this.watch.ready(node)
    const journal = read.value
    // Without a journal there is nothing to move, so it does not matter whether moves are possible.
    if (ready.isErr() && (journal !== undefined || failureExitCode(ready.error) !== EXIT_CODES.refused)) {
      return err(ready.error)
    }

    if (journal === undefined) {
      const nothing = {moves: [], starts: [], blocked: [], home: [], gone: [], byHa: []}
      const preview = {node, known: false, maintenance: false, ...nothing}
      return ok(makePlan({preview, changes: false, apply: () => okAsync(resultOf(preview, [], [], []))}))
    }

    const origins = originsOf(journal)
    const vmids = new Set(origins.map(({vmid}) => vmid))
    const settled = await this.watch.settled(vmids, waitOptions)
    if (settled.isErr()) return err(settled.error)

    const facts = await this.facts.read(({vmid}) => vmids.has(vmid))
    return facts.andThen((known) => {
      const maintenance = journal.maintenance === true
      if (!maintenance && known.nodes.some((nodeEntry) => nodeEntry.node === node && inMaintenance(nodeEntry))) {
        return err(maintained(node))
      }

      const policy = this.returnPolicy()
      const ready = maintenance ? withMaintenance(known, node, false) : known
      const wanted = haReturns(ready, node)
      const left = new Set(journal.steps.filter(({action}) => action === 'ha').map(({vmid}) => vmid))
      const planned = planReturn(
        ready,
        origins.filter(({vmid}) => !wanted.elsewhere.has(vmid)),
        policy,
      )
      const isByHa = ({vmid}: {readonly vmid: number}) => left.has(vmid) && wanted.back.has(vmid)
      const moves = planned.moves.filter((move) => !isByHa(move))
      const {gone, starts} = planned
      const preview = {
        node,
        known: true,
        maintenance,
        moves,
        starts,
        gone,
        byHa: known.guests.filter((guest) => isByHa(guest)).map((guest) => guestRef(guest)),
        blocked: planned.blocked.filter((guest) => !isByHa(guest)),
        home: [...planned.home, ...origins.flatMap(({vmid}) => (wanted.elsewhere.has(vmid) ? [vmid] : []))],
      }
      return ok(
        makePlan({
          preview,
          warnings: seriesDeletions(known, moves),
          changes: moves.length + starts.length + preview.byHa.length > 0 || maintenance,
          apply: (options) => new ResultAsync(this.execute(preview, journal, policy, parallel, options, back)),
        }),
      )
    })
  }

  /** Guests may fill the node that they came from, unless the user set a limit for this command. */
  private returnPolicy(): PlacementPolicy {
    const {ceilingGiven, policy} = this.settings
    return ceilingGiven === true ? policy : {...policy, memoryCeiling: Math.max(policy.memoryCeiling, 1)}
  }

  /**
   * Carries out the plan. Continues after one guest fails, unless quorum is lost or that guest's state is unknown. The
   * journal keeps the remaining steps.
   */
  private async execute(
    plan: NodeReturnPlan,
    journal: DrainJournal,
    policy: PlacementPolicy,
    parallel: number,
    waitOptions: WaitOptions,
    back: Returned['moved'],
  ): Promise<Result<Returned, Failure>> {
    const {blocked, byHa, node} = plan
    const actsHa = plan.maintenance || byHa.length > 0
    if (blocked.length > 0 && plan.moves.length + plan.starts.length + back.length === 0 && !actsHa) {
      return err(allBlocked(plan))
    }

    const taken = JournalKeeper.take(this.settings.journals(node), remaining(journal, plan, this.settings.run))
    if (taken.isErr()) return err(taken.error)

    const keeper = taken.value
    const moves = new JournalledMoves(this.pve, {keeper, waitOptions, policy})
    if (actsHa) {
      const returned = await this.letHaReturn(plan, keeper, waitOptions)
      const rest = returned.isErr() ? returned : await this.plan(node, parallel, waitOptions, returned.value)
      return rest.isErr() ? err(stoppedFailure(rest.error, keeper.journal)) : rest.value.apply(waitOptions)
    }

    const moved: (GuestRef & {from: string})[] = [...back]
    const started: GuestRef[] = []
    const failed: ReturnFailure[] = []
    let stopped: Failure | undefined
    const act = async (guest: GuestRef, work: Promise<Result<void, Failure>>): Promise<boolean> => {
      const done = await work
      if (done.isOk()) return true

      failed.push({...guestRef(guest), error: done.error})
      if (stopsReturn(done.error)) stopped ??= done.error
      return false
    }

    const moveBack = async (move: PlannedMove): Promise<Result<void, Failure>> => {
      const begun = journal.steps.find(({vmid}) => vmid === move.vmid)?.state !== 'done'
      const states = {before: 'returning', undone: 'done'} as const
      const done = await moves.move({...move, copies: move.copies !== undefined, begun, ...states})
      if (done.isErr()) return err(done.error)
      if (done.value !== undefined && done.value !== node) return err(elsewhere(move, done.value))

      moved.push({...guestRef(move), from: move.from})
      const all = back.length + plan.moves.length
      waitOptions.onStep?.({text: `return to ${node}: ${moved.length} of ${all}`, fraction: moved.length / all})
      if (plan.starts.some(({vmid}) => vmid === move.vmid)) return ok(undefined)
      return keeper.change((current) => withoutStep(current, move.vmid))
    }

    const start = async (guest: PlannedStart): Promise<Result<void, Failure>> => {
      const done = await moves.power('start', guest, guest.node, 'returning')
      if (done.isErr()) return done

      started.push(guestRef(guest))
      return keeper.change((current) => withoutStep(current, guest.vmid))
    }

    const mayStart = () => stopped === undefined
    await inOrder(
      plan.moves.map((move) => ({vmids: [move.vmid], after: move.after ?? [], move})),
      parallel,
      ({move}) => act(move, moveBack(move)),
      mayStart,
    )
    const stranded = new Set(failed.map(({vmid}) => vmid))
    await inOrder(
      plan.starts.filter(({vmid}) => !stranded.has(vmid)).map((guest) => ({vmids: [guest.vmid], after: [], guest})),
      parallel,
      ({guest}) => act(guest, start(guest)),
      mayStart,
    )
    if (stopped !== undefined) return err(stoppedFailure(stopped, keeper.journal))

    const result = resultOf(plan, moved, started, failed)
    return result.complete ? keeper.remove().map(() => result) : ok(result)
  }

  /**
   * Ends the maintenance mode if the drain has enabled it, and waits until HA has moved its guests back. Guests that HA keeps
   * where they are will be migrated like the others.
   */
  private async letHaReturn(
    {byHa, maintenance, node}: NodeReturnPlan,
    keeper: JournalKeeper,
    waitOptions: WaitOptions,
  ): Promise<Result<Returned['moved'], Failure>> {
    const mode = new MaintenanceMode(this.pve, this.settings.rootShell)
    const before = await this.cluster.resources()
    if (before.isErr()) return err(before.error)

    const ended = maintenance ? await mode.set(node, false) : ok(undefined)
    // The failure does not matter if the maintenance mode has already ended.
    if (ended.isErr() && before.value.nodes.some((nodeEntry) => nodeEntry.node === node && inMaintenance(nodeEntry))) {
      return err(ended.error)
    }

    const vmids = new Set(byHa.map(({vmid}) => vmid))
    const moved = await mode.moved(node, 'back', vmids, waitOptions)
    if (moved.isErr()) return err(moved.error)

    const from = new Map(before.value.guests.map((guest) => [guest.vmid, guest.node]))
    const noted = keeper.change(({maintenance: _, ...journal}) => ({
      ...journal,
      steps: journal.steps.map((step): DrainStep =>
        step.action === 'ha'
          ? {
              ...step,
              action: 'move',
              to: from.get(step.vmid) ?? '',
              manner: moveModeOf(step.type, true),
              memoryBytes: 0,
            }
          : step,
      ),
    }))
    return noted.map(() =>
      moved.value
        .filter((guest) => guest.node === node)
        .map((guest) => ({...guestRef(guest), from: from.get(guest.vmid) ?? ''})),
    )
  }
}

/**
 * True for failures that stop the entire return: lost quorum, an unknown outcome, or a failure that is not about a
 * single guest.
 */
function stopsReturn(failed: Failure): boolean {
  return failed.kind === 'no-quorum' || failureExitCode(failed) !== EXIT_CODES.refused
}

/** The journal without guests that are back, deleted, or were never moved. */
function remaining(journal: DrainJournal, plan: NodeReturnPlan, run: string): DrainJournal {
  const over = new Set([...plan.home, ...plan.gone])
  return {
    ...journal,
    run,
    phase: 'returning',
    steps: journal.steps.filter(({state, vmid}) => state !== 'planned' && !over.has(vmid)),
  }
}

function resultOf(
  {blocked, gone, node}: NodeReturnPlan,
  moved: Returned['moved'],
  started: Returned['started'],
  failed: Returned['failed'],
): Returned {
  const changed = moved.length + started.length > 0
  return {node, changed, complete: blocked.length + failed.length === 0, moved, started, blocked, failed, gone}
}

function maintained(node: string): Failure {
  return failure('refused', `cannot move guests back: ${node} is in maintenance mode`, {
    hint: prose`Disable it first: ${homelab`proxmox node maintenance off ${node}`}; or on ${node}, as root: ${runOn('node', node)`${maintenanceCommand(node, false)}`}`,
    details: {node},
  })
}

function allBlocked({blocked, node}: NodeReturnPlan): Failure {
  return failure('refused', `no guest can move back to ${node}: ${blockedText(blocked)}`, {
    hint: prose`Fix this, then run: ${homelab`proxmox node return ${node}`}`,
    details: {node, blocked: blocked.map(({reason, vmid}) => ({vmid, reason}))},
  })
}

function elsewhere(move: PlannedMove, node: string): Failure {
  return failure('refused', `${guestLabel(move)} is on ${node} instead of ${move.to}`, {
    details: {vmid: move.vmid, node},
  })
}

function stoppedFailure(failed: Failure, {node, steps}: DrainJournal): Failure {
  const resume = prose`To resume: ${homelab`proxmox node return ${node}`}`
  return {
    ...failed,
    message: `the return to ${node} stopped, ${steps.length} guests are not back yet: ${failed.message}`,
    hint: sentences(failed.hint, resume),
    details: {...failed.details, return: {node, open: steps.length}},
  }
}
