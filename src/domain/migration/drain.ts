import {err, ok, type Result} from 'neverthrow'
import {guestLabel, guestRef, type GuestRef} from '../guest.js'
import {takesMemory, type PlacementFacts, type PlacementGuest} from '../placement/facts.js'
import type {PlacementPolicy} from '../placement/reach.js'
import {planObstacles} from './check.js'
import {openSteps, type DrainStep, type MoveStep} from './journal.js'
import {
  planMoves,
  type BlockedGuest,
  type BlockedPolicy,
  type NodeMemoryPlan,
  type PlannedMove,
  type StayingGuest,
} from './plan.js'

/** The part of a planned move that is saved. */
type DrainMove = GuestRef &
  Pick<PlannedMove, 'from' | 'manner' | 'memoryBytes' | 'to' | 'with'> & {readonly copies?: true}

/** A drain plan saved to a file. It is carried out unchanged or not at all. */
export interface SavedDrainPlan {
  readonly node: string
  readonly moves: readonly DrainMove[]
  readonly shutdowns: readonly GuestRef[]
}

/** What a drain will do. */
export interface DrainPlan extends SavedDrainPlan {
  /** True if the plan resumes an interrupted drain. */
  readonly resumed: boolean
  /** False: guests are blocked, so nothing will be done. */
  readonly possible: boolean
  readonly whenBlocked: BlockedPolicy
  readonly withStopped: boolean
  /** True if the node is or will be in maintenance mode, so that HA moves its guests. */
  readonly maintenance: boolean
  /** Guests that HA moves. It also chooses their new nodes. */
  readonly byHa: readonly GuestRef[]
  readonly blocked: readonly BlockedGuest[]
  readonly staying: readonly StayingGuest[]
  /** Guests that an earlier run has moved or shut down. */
  readonly away: readonly GuestRef[]
  readonly nodes?: readonly NodeMemoryPlan[]
}

export type DrainMode = Pick<DrainPlan, 'maintenance' | 'whenBlocked' | 'withStopped'>

/** A plan with its steps, including those of earlier runs. */
export interface PlannedDrain {
  readonly plan: DrainPlan
  readonly steps: readonly DrainStep[]
}

/** True for running guests managed by HA, which moves them when their node enters maintenance mode. */
export function leavesByHa({ha, ...guest}: Pick<PlacementGuest, 'ha' | 'status' | 'template'>): boolean {
  return ha !== undefined && takesMemory(guest)
}

/** Returns the facts as HA sees them while a node is in maintenance mode, or after that mode has ended. */
export function withMaintenance(facts: PlacementFacts, node: string, on: boolean): PlacementFacts {
  return {
    ...facts,
    nodes: facts.nodes.map((entry) =>
      entry.node === node ? {...entry, haState: on ? 'maintenance' : 'online'} : entry,
    ),
  }
}

/** Returns the VMIDs of the guests that HA moves because of the maintenance mode of a node. */
function movedByHa(node: string, guests: readonly PlacementGuest[], {maintenance}: DrainMode): ReadonlySet<number> {
  const leaving = maintenance ? guests.filter((guest) => guest.node === node && leavesByHa(guest)) : []
  return new Set(leaving.map(({vmid}) => vmid))
}

/**
 * Keeps the plan of an interrupted drain if it is still possible; otherwise makes a new one for the remaining guests.
 * @param kept steps of an earlier run, from `stepsToResume`
 */
export function planDrain(
  node: string,
  known: PlacementFacts,
  kept: readonly DrainStep[],
  mode: DrainMode,
  policy: PlacementPolicy,
): PlannedDrain {
  const {maintenance, whenBlocked, withStopped} = mode
  const facts = maintenance ? withMaintenance(known, node, true) : known
  const open = openSteps(kept)
  const away = kept.filter((step) => !open.includes(step))
  // An interrupted restart leaves a container stopped; it counts as running.
  const halfway = new Set(
    open.flatMap((step) =>
      step.action === 'move' && step.state === 'begun' && step.manner === 'restart' ? [step.vmid] : [],
    ),
  )
  const byHa = movedByHa(node, facts.guests, mode)
  const guests = facts.guests.map((guest): PlacementGuest => {
    if (halfway.has(guest.vmid) && guest.status === 'stopped') return {...guest, status: 'running'}

    // HA has already begun to move the guest.
    const {lock, ...unlocked} = guest
    return byHa.has(guest.vmid) && lock === 'migrate' ? unlocked : guest
  })
  const fresh = planMoves(
    {...facts, guests},
    {leaving: [node], policy, blocked: whenBlocked, stopped: withStopped ? 'move' : 'stay'},
  )
  const covered = new Set(open.map(({vmid}) => vmid))
  const moves = open.filter((step) => step.action === 'move')
  const here = guests.filter((guest) => guest.node === node && takesMemory(guest))
  const holds =
    open.length > 0 &&
    open.every(({action, vmid}) => action === 'shutdown' || (action === 'ha') === byHa.has(vmid)) &&
    fresh.moves.every(({manner: how, vmid}) => how !== 'offline' || covered.has(vmid)) &&
    here.every(
      ({vmid}) => covered.has(vmid) || (whenBlocked === 'leave' && fresh.blocked.some((guest) => guest.vmid === vmid)),
    ) &&
    planObstacles({...facts, guests}, node, moves, policy).length === 0
  const arrived = moves.filter((step) => guests.some(({node: at, vmid}) => vmid === step.vmid && at !== node))
  const state = new Map(open.map((step) => [step.vmid, step.state]))
  const steps = holds
    ? open
    : [
        ...arrived,
        ...fresh.moves.map((move): DrainStep => ({
          ...(byHa.has(move.vmid) ? {action: 'ha', ...guestRef(move)} : stepOf(move)),
          state: state.get(move.vmid) ?? 'planned',
        })),
        ...fresh.shutdowns.map((guest): DrainStep => ({action: 'shutdown', ...guestRef(guest), state: 'planned'})),
      ]
  const shut = new Set(away.map(({vmid}) => vmid))
  return {
    steps: [...away, ...steps],
    plan: {
      node,
      resumed: false,
      possible: holds || fresh.possible,
      ...mode,
      moves: steps.flatMap((step) => (step.action === 'move' ? [moveOf(step, node)] : [])),
      shutdowns: steps.flatMap((step) => (step.action === 'shutdown' ? [guestRef(step)] : [])),
      byHa: steps.flatMap((step) => (step.action === 'ha' ? [guestRef(step)] : [])),
      blocked: fresh.blocked.filter(
        ({vmid}) => !holds || !open.some((step) => step.action !== 'shutdown' && step.vmid === vmid),
      ),
      staying: fresh.staying.filter(({vmid}) => !shut.has(vmid)),
      away: away.map((step) => guestRef(step)),
      nodes: fresh.nodes,
    },
  }
}

/**
 * Checks that a saved plan still covers every running guest of the node, and that every move is still possible. Fails
 * with a list of what has changed.
 * @param away steps of an earlier run
 */
export function fitSavedPlan(
  saved: SavedDrainPlan,
  node: string,
  facts: PlacementFacts,
  away: readonly DrainStep[],
  mode: DrainMode,
  policy: PlacementPolicy,
): Result<PlannedDrain, readonly string[]> {
  const byHa = movedByHa(node, facts.guests, mode)
  const planned = new Set([...byHa, ...[...saved.moves, ...saved.shutdowns].map(({vmid}) => vmid)])
  const known = new Map(facts.guests.map((guest) => [guest.vmid, guest]))
  const here = facts.guests.filter((guest) => guest.node === node && takesMemory(guest))
  const own = saved.moves.filter(({vmid}) => !byHa.has(vmid))
  const off = own.filter(({to, vmid}) => known.get(vmid)?.node !== node && known.get(vmid)?.node !== to)
  const problems = [
    ...(saved.node === node ? [] : [`it was made for ${saved.node}`]),
    ...(mode.whenBlocked === 'leave'
      ? []
      : here.filter(({vmid}) => !planned.has(vmid)).map((guest) => `${guestLabel(guest)} is missing`)),
    ...off.map(
      (move) =>
        `${guestLabel(move)} is ${known.get(move.vmid) === undefined ? 'deleted' : `on ${known.get(move.vmid)?.node}`}`,
    ),
    ...planObstacles(facts, node, own, policy),
  ]
  if (problems.length > 0) return err(problems)

  const moves = own.filter(({vmid}) => known.get(vmid)?.node === node)
  const shutdowns = saved.shutdowns.filter(({vmid}) => here.some((guest) => guest.vmid === vmid))
  const shut = new Set(shutdowns.map(({vmid}) => vmid))
  const leaving = here.filter(({vmid}) => byHa.has(vmid) && !shut.has(vmid)).map((guest) => guestRef(guest))
  return ok({
    steps: [
      ...away,
      ...leaving.map((guest): DrainStep => ({action: 'ha', ...guest, state: 'planned'})),
      ...moves.map((move): MoveStep => ({...stepOf(move), state: 'planned'})),
      ...shutdowns.map((guest): DrainStep => ({action: 'shutdown', ...guestRef(guest), state: 'planned'})),
    ],
    plan: {
      node,
      resumed: false,
      possible: true,
      ...mode,
      moves,
      shutdowns,
      byHa: leaving,
      blocked: [],
      staying: [],
      away: away.map((step) => guestRef(step)),
    },
  })
}

function stepOf({
  copies,
  manner: mode,
  memoryBytes,
  to,
  with: company,
  ...move
}: DrainMove | PlannedMove): Omit<MoveStep, 'state'> {
  return {
    action: 'move',
    ...guestRef(move),
    to,
    manner: mode,
    memoryBytes,
    ...(copies !== undefined && {copies: true}),
    ...(company !== undefined && {with: company}),
  }
}

function moveOf(step: MoveStep, from: string): DrainMove {
  const {copies, manner: mode, memoryBytes, to, with: company} = step
  return {
    ...guestRef(step),
    from,
    to,
    manner: mode,
    memoryBytes,
    ...(copies === true && {copies}),
    ...(company !== undefined && {with: company}),
  }
}
