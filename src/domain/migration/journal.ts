import type {Guest, GuestRef} from '../guest.js'
import type {BlockedPolicy, MoveMode} from './plan.js'
import type {GuestOrigin} from './return.js'

/**
 * Progress of a step. `planned`: no request was sent. `begun`: a request may have been sent. `done`: the guest was moved or shut
 * down. `returning`: the guest may be moving back or starting. Guests that are back are removed from the journal.
 */
export type DrainStepState = 'begun' | 'done' | 'planned' | 'returning'

interface StepOf extends GuestRef {
  readonly state: DrainStepState
}

export interface MoveStep extends StepOf {
  readonly action: 'move'
  readonly to: string
  readonly manner: MoveMode
  /** Memory that the guest needs on both nodes during the move. */
  readonly memoryBytes: number
  /** Set if local disks are copied. */
  readonly copies?: true
  /** VMIDs of guests that HA moves together with this one. */
  readonly with?: readonly number[]
}

interface ShutdownStep extends StepOf {
  readonly action: 'shutdown'
}

/** A move by HA because of the maintenance mode. HA chooses the new node. */
export interface HaStep extends StepOf {
  readonly action: 'ha'
}

/** What a drain does with one guest. */
export type DrainStep = HaStep | MoveStep | ShutdownStep

/** The steps of a drain and their progress, saved so that it can be resumed. */
export interface DrainJournal {
  readonly version: 1
  readonly node: string
  /** Identifies the process that last wrote the journal. */
  readonly run: string
  /** ISO 8601. */
  readonly begunAt: string
  readonly phase: 'drained' | 'draining' | 'returning'
  readonly blocked: BlockedPolicy
  /** Set if stopped guests are moved as well. */
  readonly withStopped?: true
  readonly steps: readonly DrainStep[]
  /** Set before the drain enables the maintenance mode of the node. */
  readonly maintenance?: true
  /** After the drain: VMIDs of guests that were intentionally left running. */
  readonly left?: readonly number[]
}

type Where = Pick<Guest, 'node' | 'status' | 'type' | 'vmid'>

/** Steps that are not finished. */
export function openSteps(steps: readonly DrainStep[]): DrainStep[] {
  return steps.filter(({state}) => state === 'planned' || state === 'begun')
}

/** The steps of an interrupted drain, updated to where the guests are now. Guests that another user has moved, stopped or deleted are left out. */
export function stepsToResume({node, steps}: DrainJournal, guests: readonly Where[]): DrainStep[] {
  const known = new Map(guests.map((guest) => [guest.vmid, guest]))
  return steps.flatMap((step) => {
    const guest = known.get(step.vmid)
    if (guest === undefined || guest.type !== step.type) return []

    const state = resumedState(step, guest, node)
    return state === undefined ? [] : [{...step, state}]
  })
}

function resumedState(step: DrainStep, guest: Where, home: string): DrainStepState | undefined {
  if (step.action === 'ha') return haState(step, guest, home)
  if (step.action === 'move') return moveState(step, guest, home)
  return shutdownState(step, guest, home)
}

function moveState({manner: mode, state}: MoveStep, guest: Where, home: string): DrainStepState | undefined {
  if (state === 'begun') return 'begun'

  const stopped = guest.status === 'stopped'
  if (guest.node !== home) return state === 'planned' ? undefined : 'done'
  if (state === 'planned') return stopped === (mode === 'offline') ? 'planned' : undefined
  // A container's restart may have been interrupted while it was moving back.
  return state === 'returning' && stopped && mode === 'restart' ? 'begun' : undefined
}

function shutdownState({state}: ShutdownStep, guest: Where, home: string): DrainStepState | undefined {
  if (guest.status === 'stopped') return state === 'planned' ? undefined : 'done'
  return guest.node === home && (state === 'planned' || state === 'begun') ? 'planned' : undefined
}

function haState({state}: HaStep, guest: Where, home: string): DrainStepState | undefined {
  if (guest.node !== home) return state === 'planned' ? undefined : 'done'
  return guest.status !== 'stopped' && (state === 'planned' || state === 'begun') ? state : undefined
}

/** Returns the original node of each guest that has to return. Guests that never moved are omitted. */
export function originsOf({node, steps}: DrainJournal): GuestOrigin[] {
  return steps
    .filter(({state}) => state !== 'planned')
    .map((step) => {
      // A container is stopped during its move, and stays stopped if that is interrupted.
      const restarting = step.action === 'move' && step.manner === 'restart' && step.state !== 'done'
      return {vmid: step.vmid, node, ...((step.action === 'shutdown' || restarting) && {shutDown: true})}
    })
}

export function withState(journal: DrainJournal, vmid: number, state: DrainStepState): DrainJournal {
  return {...journal, steps: journal.steps.map((step) => (step.vmid === vmid ? {...step, state} : step))}
}

export function withoutStep(journal: DrainJournal, vmid: number): DrainJournal {
  return {...journal, steps: journal.steps.filter((step) => step.vmid !== vmid)}
}
