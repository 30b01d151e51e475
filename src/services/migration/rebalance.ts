import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {withState, type DrainJournal, type DrainStep} from '../../domain/migration/journal.js'
import {fail, EXIT_CODES, type Failure} from '../../domain/failure.js'
import {guestLabel, guestRef} from '../../domain/guest.js'
import type {PlannedMove} from '../../domain/migration/plan.js'
import {takesMemory} from '../../domain/placement/facts.js'
import {planRebalance, type RebalancePlan} from '../../domain/migration/rebalance.js'
import {inOrder} from '../operation/in-order.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {JournalKeeper, type JournalStore} from './journal.js'
import {JournalledMoves} from './journalled-moves.js'
import {Service} from '../service.js'
import type {Pve} from '../../repositories/pve.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {PlacementFactsService} from '../placement/facts.js'
import {DrainWatch} from './watch.js'
import type {PlacementPolicy} from '../../domain/placement/reach.js'

/** What a rebalance will do; see `RebalancePlan`. */
export interface Rebalance extends Omit<RebalancePlan, 'steps'> {
  /** True if no further move would help. */
  readonly balanced: boolean
}

export interface Rebalanced extends Rebalance, TaskResult {
  readonly changed: boolean
}

/**
 * Exit codes that leave the result of the last migration unknown. The rebalance is then not reported as a partial
 * success.
 */
const UNSETTLED: ReadonlySet<number> = new Set([
  EXIT_CODES['outcome-unknown'],
  EXIT_CODES.timeout,
  EXIT_CODES.interrupted,
  EXIT_CODES.terminated,
])

/** Balances the memory usage of the nodes. */
export class RebalanceService extends Service {
  private readonly facts = this.pve.service(PlacementFactsService)
  private readonly watch = this.pve.service(DrainWatch)

  constructor(
    pve: Pve,
    private readonly policy: PlacementPolicy,
  ) {
    super(pve)
  }

  /**
   * The moves that help most.
   * @returns `refused` for a single node, `no-quorum` if nothing can be moved
   */
  async plan(maxMoves: number, parallel: number): Promise<Result<Plan<Rebalance, Rebalanced>, Failure>> {
    const facts = await this.facts.read((guest) => takesMemory(guest))
    if (facts.isErr()) return err(facts.error)
    const [first, ...others] = facts.value.nodes
    if (others.length === 0) {
      return fail('refused', `cannot rebalance: ${first?.node ?? 'this server'} is the only node`, {
        hint: 'To see its usage: homelab proxmox node list',
      })
    }

    const quorum = await this.watch.quorum()
    if (quorum.isErr()) return err(quorum.error)
    const {policy} = this
    const {imbalanceAfter, imbalanceBefore, moves, nodes} = planRebalance(facts.value, {maxMoves, policy})
    const preview = {
      balanced: moves.length === 0,
      imbalanceBefore: rounded(imbalanceBefore),
      imbalanceAfter: rounded(imbalanceAfter),
      moves,
      nodes,
    }
    return ok(
      makePlan({
        preview,
        changes: !preview.balanced,
        apply: (options) => new ResultAsync(this.execute(preview, parallel, options)),
      }),
    )
  }

  /**
   * Checks everything again before each move. Starts nothing more after the first failure, but waits for what is running.
   * @returns the failure; as `partial` if guests have moved, unless the result of a move is unknown
   */
  private async execute(
    plan: Rebalance,
    parallel: number,
    waitOptions: WaitOptions,
  ): Promise<Result<Rebalanced, Failure>> {
    const taken = JournalKeeper.take(inMemory(), {
      version: 1,
      node: '',
      run: '',
      begunAt: new Date(this.clock.now()).toISOString(),
      phase: 'draining',
      blocked: 'leave',
      steps: plan.moves.map((move) => stepOf(move)),
    })
    if (taken.isErr()) return err(taken.error)
    const keeper = taken.value
    const moves = new JournalledMoves(this.pve, {keeper, waitOptions, policy: this.policy})
    const done = new Set<number>()
    let stopped: {readonly failed: Failure; readonly move: PlannedMove} | undefined
    await inOrder(
      plan.moves.map((move) => ({vmids: [move.vmid], after: move.after ?? [], move})),
      parallel,
      async ({move}) => {
        const states = {before: 'begun', undone: 'planned'} as const
        const moved = await moves.move({...move, copies: move.copies !== undefined, begun: false, ...states})
        const noted = moved.andThen(() => keeper.change((journal) => withState(journal, move.vmid, 'done')))
        if (noted.isErr()) stopped ??= {failed: noted.error, move}
        else {
          // An undefined result means that the guest was deleted.
          if (moved.isOk() && moved.value !== undefined) done.add(move.vmid)
          const all = plan.moves.length
          waitOptions.onStep?.({text: `rebalance: ${done.size} of ${all}`, fraction: done.size / all})
        }

        return noted.isOk()
      },
      () => stopped === undefined,
    )
    if (stopped !== undefined) return err(stoppedFailure(stopped.failed, stopped.move, plan.moves, done))
    return ok({...plan, changed: done.size > 0, moves: plan.moves.filter(({vmid}) => done.has(vmid))})
  }
}

function stoppedFailure(
  failed: Failure,
  at: PlannedMove,
  planned: readonly PlannedMove[],
  done: ReadonlySet<number>,
): Failure {
  const moved = planned.filter(({vmid}) => done.has(vmid))
  const partial = moved.length > 0 && !UNSETTLED.has(EXIT_CODES[failed.kind])
  return {
    ...failed,
    ...(partial && {kind: 'partial' as const}),
    message: `the rebalance stopped at ${guestLabel(at)}, ${moved.length} of ${planned.length} guests moved: ${failed.message}`,
    hint: [
      ...(failed.hint === undefined ? [] : [failed.hint]),
      'To make a new plan: homelab proxmox rebalance --dry-run',
    ].join('. '),
    details: {
      ...failed.details,
      ...(partial && {cause: failed.kind}),
      moved: moved.map(({from, to, vmid}) => ({vmid, from, to})),
      left: planned.filter(({vmid}) => !done.has(vmid)).map(({from, to, vmid}) => ({vmid, from, to})),
    },
  }
}

function stepOf(move: PlannedMove): DrainStep {
  const {manner, memoryBytes, to} = move
  return {action: 'move', ...guestRef(move), to, manner, memoryBytes, state: 'planned'}
}

/** The journal is only kept in memory, because a rebalance is never resumed: the next one makes a new plan. */
function inMemory(): JournalStore {
  let kept: DrainJournal | undefined
  return {
    read: () => ok(kept),
    write(journal) {
      kept = journal
      return ok(undefined)
    },
    remove() {
      kept = undefined
      return ok(undefined)
    },
  }
}

function rounded(share: number): number {
  return Math.round(share * 10_000) / 10_000
}
