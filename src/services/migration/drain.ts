import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {guestLabel, guestRef, type GuestRef} from '../../domain/guest.js'
import {
  fitSavedPlan,
  leavesByHa,
  planDrain,
  type DrainMode,
  type DrainPlan,
  type PlannedDrain,
  type SavedDrainPlan,
} from '../../domain/migration/drain.js'
import {
  originsOf,
  openSteps,
  stepsToResume,
  withoutStep,
  withState,
  type DrainJournal,
  type DrainStepState,
  type HaStep,
  type MoveStep,
} from '../../domain/migration/journal.js'
import {blockedText, type BlockedPolicy} from '../../domain/migration/plan.js'
import {inMaintenance, maintenanceCommand} from '../../domain/node/node.js'
import {takesMemory, type PlacementFacts} from '../../domain/placement/facts.js'
import type {PlacementPolicy} from '../../domain/placement/reach.js'
import {seriesDeletions} from '../../domain/placement/series.js'
import {homelab, prose, runOn, sentences} from '../../domain/text/advice.js'
import {counted} from '../../domain/text/lines.js'
import type {Pve} from '../../repositories/pve.js'
import {inOrder} from '../operation/in-order.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {PlacementFactsService} from '../placement/facts.js'
import {Service} from '../service.js'
import {drainLosses} from './drain-losses.js'
import {JournalKeeper, type JournalStore} from './journal.js'
import {JournalledMoves} from './journalled-moves.js'
import {MaintenanceMode, type RootShell} from './maintenance.js'
import {DrainWatch} from './watch.js'

interface DrainOptions {
  /** Maximum number of parallel migrations. */
  readonly parallel: number
  /** What to do with running guests that cannot migrate. Default: `fail`, or the earlier choice when resuming. */
  readonly blocked?: BlockedPolicy
  /** Also migrate stopped guests. Default: false, or the earlier choice when resuming. */
  readonly withStopped?: boolean
  readonly plan?: SavedDrainPlan
}

export interface Drained extends TaskResult {
  readonly node: string
  readonly changed: boolean
  /** True if no guests are running on the node. */
  readonly empty: boolean
  /** All guests that were moved, including those of earlier runs. */
  readonly moved: readonly (GuestRef & {readonly to: string})[]
  readonly shutDown: readonly GuestRef[]
  /** Running guests that stay because they cannot move. */
  readonly left: readonly GuestRef[]
  /** True if the node is in maintenance mode. `node return` ends it. */
  readonly maintenance: boolean
}

export interface DrainSettings {
  readonly policy: PlacementPolicy
  readonly journals: (node: string) => JournalStore
  /** True if the user has set the memory ceiling. */
  readonly ceilingGiven?: boolean
  /** Identifies this process in the journal. */
  readonly run: string
  /** Runs the command for the maintenance mode on nodes. Without it, guests managed by HA are migrated like the others. */
  readonly rootShell?: RootShell
}

/** A plan with the values that the journal needs. */
interface JournalledPlan extends PlannedDrain {
  readonly begunAt?: string
  /** True if the drain enables the maintenance mode, or has already done so. */
  readonly enables: boolean
  /** Guests that can only leave in maintenance mode. Set if that mode cannot be enabled. */
  readonly held: Held | undefined
}

interface Held {
  readonly vmids: ReadonlySet<number>
  readonly why: Failure
}

/** Empties nodes for maintenance: plans all moves first, records each step, and resumes after an interruption. */
export class DrainService extends Service {
  private readonly facts = this.pve.service(PlacementFactsService)
  private readonly watch = this.pve.service(DrainWatch)
  private readonly maintenance: MaintenanceMode

  constructor(
    pve: Pve,
    private readonly settings: DrainSettings,
  ) {
    super(pve)
    this.maintenance = new MaintenanceMode(pve, settings.rootShell)
  }

  /** Plans a drain. First waits for migrations that an earlier run started. */
  async plan(
    node: string,
    options: DrainOptions,
    waitOptions: WaitOptions,
  ): Promise<Result<Plan<DrainPlan, Drained>, Failure>> {
    const ready = await this.watch.ready(node)
    if (ready.isErr()) return err(ready.error)

    const read = this.settings.journals(node).read()
    if (read.isErr()) return err(read.error)

    const journal = read.value
    const moving = (journal?.steps ?? []).filter(({state}) => state === 'begun' || state === 'returning')
    const settled = await this.watch.settled(new Set(moving.map(({vmid}) => vmid)), waitOptions)
    if (settled.isErr()) return err(settled.error)

    const factsRead = await this.facts.read((guest) => guest.node === node, node)
    if (factsRead.isErr()) return err(factsRead.error)

    const facts = factsRead.value
    const kept = journal === undefined ? [] : stepsToResume(journal, facts.guests)
    const resumed = openSteps(kept).length > 0
    if (resumed && options.plan !== undefined) {
      return fail('conflict', `an interrupted drain of ${node} has its own plan`, {
        hint: prose`Resume that drain first: ${homelab`proxmox node drain ${node}`} (without --plan)`,
      })
    }

    const {blocked, withStopped} = resumed && journal !== undefined ? journal : {}
    const drainedNode = facts.nodes.find((nodeEntry) => nodeEntry.node === node)
    const isOn = drainedNode !== undefined && inMaintenance(drainedNode)
    const hasHa = facts.guests.some((guest) => guest.node === node && leavesByHa(guest))
    const obstacle = hasHa && !isOn ? await this.maintenance.obstacle(node) : undefined
    const mode: DrainMode = {
      whenBlocked: options.blocked ?? blocked ?? 'fail',
      withStopped: options.withStopped ?? withStopped ?? false,
      maintenance: isOn || (hasHa && obstacle === undefined),
    }
    const {policy} = this.settings
    const planned: Result<PlannedDrain, Failure> =
      options.plan === undefined
        ? ok(planDrain(node, facts, kept, mode, policy))
        : fitSavedPlan(options.plan, node, facts, kept, mode, policy).mapErr((problems) => outdated(node, problems))
    return planned.asyncMap(async ({plan, steps}) => {
      const preview = {...plan, resumed}
      const journalled = {
        plan: preview,
        steps,
        enables: journal?.maintenance === true || (mode.maintenance && !isOn),
        held: obstacle === undefined || plan.possible ? undefined : heldBy(obstacle, preview, facts, policy),
        ...(journal !== undefined && {begunAt: journal.begunAt}),
      }
      const {isLoss, warnings} = await drainLosses(this.pve, plan, facts)
      return makePlan({
        preview,
        warnings: [...warnings, ...seriesDeletions(facts, plan.moves)],
        destructive: isLoss,
        changes: plan.possible && plan.moves.length + plan.shutdowns.length + plan.byHa.length > 0,
        apply: (applyOptions) => new ResultAsync(this.execute(journalled, options.parallel, applyOptions)),
      })
    })
  }

  /** Carries out the plan. After the first failure, no further steps are started, but running ones are finished. The journal keeps the rest. */
  private async execute(
    {begunAt = new Date(this.clock.now()).toISOString(), enables, held, plan, steps}: JournalledPlan,
    parallel: number,
    waitOptions: WaitOptions,
  ): Promise<Result<Drained, Failure>> {
    const {node} = plan
    if (!plan.possible) return err(blockedFailure(plan, held))
    if (steps.length === 0) return this.finish(plan, undefined, false)

    const taken = JournalKeeper.take(this.settings.journals(node), {
      version: 1,
      node,
      run: this.settings.run,
      begunAt,
      phase: 'draining',
      blocked: plan.whenBlocked,
      ...(plan.withStopped && {withStopped: true}),
      ...(enables && {maintenance: true}),
      steps,
    })
    if (taken.isErr()) return err(taken.error)

    const keeper = taken.value
    const moves = new JournalledMoves(this.pve, {keeper, waitOptions, policy: this.settings.policy})
    let stopped: Failure | undefined
    const act = async (work: Promise<Result<void, Failure>>): Promise<boolean> => {
      const done = await work
      if (done.isErr()) stopped ??= done.error
      return done.isOk()
    }

    const mayStart = () => stopped === undefined
    const open = openSteps(steps)
    const moving = open.filter((step) => step.action === 'move')
    const byHa = open.filter((step) => step.action === 'ha')
    const shutDown = () =>
      inOrder(
        open.filter((step) => step.action === 'shutdown').map((step) => ({vmids: [step.vmid], after: [], step})),
        parallel,
        ({step}) =>
          act(
            moves
              .power('shutdown', step, node, 'begun')
              .then((done) => done.andThen(() => keeper.change((journal) => withState(journal, step.vmid, 'done')))),
          ),
        mayStart,
      )
    if (byHa.length > 0) {
      // Guests are shut down before the maintenance mode begins, because HA would move them instead.
      await shutDown()
      if (mayStart()) await act(this.letHaMove(byHa, keeper, waitOptions))
      if (stopped !== undefined) return err(stoppedFailure(stopped, keeper.journal))

      // Plan the remaining guests again, because HA may have used up the memory on their target nodes.
      const {whenBlocked, withStopped} = plan
      const rest = await this.plan(node, {parallel, blocked: whenBlocked, withStopped}, waitOptions)
      if (rest.isErr()) return err(stoppedFailure(rest.error, keeper.journal))
      return rest.value.apply(waitOptions).map((done) => ({...done, changed: true}))
    }

    await inOrder(
      unitsOf(moving),
      parallel,
      (unit) => act(this.moveAll(unit.steps, node, keeper, moves, () => notify(keeper, moving, waitOptions))),
      mayStart,
    )
    await shutDown()
    return stopped === undefined
      ? this.finish(plan, keeper, open.length > 0)
      : err(stoppedFailure(stopped, keeper.journal))
  }

  /** Enables the maintenance mode, if this is not done yet, and waits until HA has moved these guests. */
  private async letHaMove(
    steps: readonly HaStep[],
    keeper: JournalKeeper,
    waitOptions: WaitOptions,
  ): Promise<Result<void, Failure>> {
    const {maintenance, node} = keeper.journal
    const vmids = new Set(steps.map(({vmid}) => vmid))
    const setAll = (state: DrainStepState) =>
      keeper.change((journal) => [...vmids].reduce((changed, vmid) => withState(changed, vmid, state), journal))
    const noted = setAll('begun')
    if (noted.isErr()) return noted

    const enabled = maintenance === true ? await this.maintenance.set(node, true) : ok(undefined)
    if (enabled.isErr()) return enabled

    const moved = await this.maintenance.moved(node, 'away', vmids, waitOptions)
    return moved.andThen(() => setAll('done'))
  }

  private async moveAll(
    steps: readonly MoveStep[],
    from: string,
    keeper: JournalKeeper,
    moves: JournalledMoves,
    onMoved: () => void,
  ): Promise<Result<void, Failure>> {
    for (const step of steps) {
      const begun = step.state === 'begun'
      const request = {...step, from, copies: step.copies === true, begun, before: 'begun', undone: 'planned'} as const
      const moved = await moves.move(request)
      const noted = moved.andThen((where) =>
        keeper.change((journal) =>
          where === undefined ? withoutStep(journal, step.vmid) : withState(journal, step.vmid, 'done'),
        ),
      )
      if (noted.isErr()) return noted

      onMoved()
    }

    return ok(undefined)
  }

  /** Succeeds only if no guests are running on the node, except those that were meant to stay. */
  private async finish(
    plan: DrainPlan,
    keeper: JournalKeeper | undefined,
    changed: boolean,
  ): Promise<Result<Drained, Failure>> {
    const {node} = plan
    const resourcesRead = await this.watch.settled(new Set(), NO_WAIT)
    if (resourcesRead.isErr()) return err(resourcesRead.error)

    const expected = new Set(plan.blocked.map(({vmid}) => vmid))
    const here = resourcesRead.value.guests.filter((guest) => guest.node === node && takesMemory(guest))
    const shut = new Set(
      (keeper?.journal.steps ?? []).filter(({action}) => action === 'shutdown').map(({vmid}) => vmid),
    )
    // The guest list is a few seconds old, and may still show guests that were just shut down as running.
    const late = here.filter(({vmid}) => !expected.has(vmid) && !shut.has(vmid))
    if (late.length > 0) {
      return fail(
        'refused',
        `${node} is not empty, new guests were started there: ${late.map((guest) => guestLabel(guest)).join(', ')}`,
        {
          hint: prose`Run the drain again: ${homelab`proxmox node drain ${node}`}`,
          details: {node, guests: late.map(({vmid}) => vmid)},
        },
      )
    }

    const left = here.filter(({vmid}) => !shut.has(vmid))
    const noted =
      keeper?.change((journal) => ({...journal, phase: 'drained', left: left.map(({vmid}) => vmid)})) ?? ok(undefined)
    const steps = keeper?.journal.steps ?? []
    const at = new Map(resourcesRead.value.guests.map((guest) => [guest.vmid, guest.node]))
    return noted.map(() => ({
      node,
      changed,
      empty: left.length === 0,
      moved: steps.flatMap((step) => {
        if (step.action === 'shutdown') return []

        const to = step.action === 'move' ? step.to : at.get(step.vmid)
        return to === undefined ? [] : [{...guestRef(step), to}]
      }),
      shutDown: steps.filter(({action}) => action === 'shutdown').map((step) => guestRef(step)),
      left: left.map((guest) => guestRef(guest)),
      maintenance: plan.maintenance,
    }))
  }
}

const NO_WAIT: WaitOptions = {deadline: 0}

/** Groups of guests that HA keeps together: moving the first one moves the others, too. */
function unitsOf(steps: readonly MoveStep[]) {
  const units: {vmids: number[]; after: readonly number[]; steps: MoveStep[]}[] = []
  for (const step of steps) {
    const unit = units.find(({vmids}) => vmids.some((vmid) => step.with?.includes(vmid)))
    if (unit === undefined) {
      units.push({vmids: [step.vmid], after: [], steps: [step]})
    } else {
      unit.vmids.push(step.vmid)
      unit.steps.push(step)
    }
  }

  return units
}

function outdated(node: string, problems: readonly string[]): Failure {
  return failure('refused', `the saved plan is outdated: ${problems.join('; ')}`, {
    hint: prose`Make a new plan: ${homelab`proxmox node drain ${node} --dry-run --plan FILE`}`,
    details: {node, problems},
  })
}

/** Returns the blocked guests that would leave in maintenance mode. */
function heldBy(
  why: Failure,
  {blocked, node, whenBlocked, withStopped}: DrainPlan,
  facts: PlacementFacts,
  policy: PlacementPolicy,
): Held {
  const {plan} = planDrain(node, facts, [], {whenBlocked, withStopped, maintenance: true}, policy)
  const free = new Set(plan.byHa.map(({vmid}) => vmid))
  return {why, vmids: new Set(blocked.flatMap(({vmid}) => (free.has(vmid) ? [vmid] : [])))}
}

function blockedFailure({away, blocked, node, shutdowns, whenBlocked}: DrainPlan, held: Held | undefined): Failure {
  const shut = new Set(shutdowns.map(({vmid}) => vmid))
  const stuck = blocked.filter(({running, vmid}) => running && !shut.has(vmid))
  const choices = [
    ...(whenBlocked === 'fail' ? ['--blocked shutdown (started again on return)'] : []),
    '--blocked leave',
  ]
  return failure(
    'refused',
    `${away.length === 0 ? 'nothing was moved' : 'the other guests were not moved'}, because ${counted(stuck.length, 'guest')} cannot leave ${node}: ${blockedText(stuck)}`,
    {
      hint: sentences(
        held !== undefined &&
          held.vmids.size > 0 &&
          prose`Let HA move its guests: run this on ${node} as root, then drain it again: ${runOn('node', node)`${maintenanceCommand(node, true)}`} (cannot be done from here: ${held.why.message})`,
        `${stuck.every(({vmid}) => held?.vmids.has(vmid)) ? 'Or' : 'Fix this, or'} choose how to handle them: ${choices.join(', ')}`,
      ),
      details: {node, blocked: stuck.map(({reason, vmid}) => ({vmid, reason}))},
    },
  )
}

function notify({journal}: JournalKeeper, going: readonly MoveStep[], waitOptions: WaitOptions): void {
  const vmids = new Set(going.map(({vmid}) => vmid))
  const done = journal.steps.filter(({state, vmid}) => state === 'done' && vmids.has(vmid)).length
  waitOptions.onStep?.({text: `drain of ${journal.node}: ${done} of ${going.length}`, fraction: done / going.length})
}

function stoppedFailure(failed: Failure, journal: DrainJournal): Failure {
  const movedAway = originsOf(journal).length
  const moving = journal.steps.filter(({state}) => state === 'begun').length
  const open = journal.steps.length - movedAway
  const {node} = journal
  const underWay = moving === 0 ? '' : `, ${moving} possibly still moving`
  return {
    ...failed,
    message: `the drain of ${node} stopped: ${counted(movedAway - moving, 'guest')} moved${underWay}, ${open} not started: ${failed.message}`,
    hint: sentences(
      failed.hint,
      prose`To resume: ${homelab`proxmox node drain ${node}`}; to move the guests back: ${homelab`proxmox node return ${node}`}`,
    ),
    details: {
      ...failed.details,
      drain: {node, away: movedAway, open},
    },
  }
}
