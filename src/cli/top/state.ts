import type {ClusterResources} from '../../domain/cluster/resources.js'
import {dictionary} from '../../domain/dictionary.js'
import {guestLabel, commandTopic, type Guest} from '../../domain/guest.js'
import type {TaskSummary} from '../../domain/task/task.js'
import {naturalOrder} from '../../domain/text/natural-order.js'

/** State of the cluster at one moment. */
export interface Sample {
  readonly atMs: number
  readonly resources: ClusterResources
  readonly tasks: readonly TaskSummary[]
}

/** A guest with its data rates since the previous report of its node. */
export interface BusyGuest extends Guest {
  readonly diskBytesPerSecond?: number
  readonly netBytesPerSecond?: number
}

/** Counters of a guest, and when they last changed. */
interface Mark {
  readonly atMs: number
  readonly disk: number
  readonly net: number
  readonly rates?: Pick<BusyGuest, 'diskBytesPerSecond' | 'netBytesPerSecond'>
}

const SORTS = {
  M: 'memoryUsedBytes',
  P: 'cpuUsage',
  D: 'diskBytesPerSecond',
  N: 'netBytesPerSecond',
} as const satisfies Record<string, keyof BusyGuest>

export interface TopState {
  readonly sample: Sample
  readonly marks: ReadonlyMap<number, Mark>
  readonly sort: keyof typeof SORTS
  readonly filter: string
  /** True while the user types a filter. */
  readonly isTyping: boolean
  readonly isOnTasks: boolean
  /** True while the list of keys is shown. */
  readonly isHelp?: boolean
  /** The command that waits for the user's confirmation. */
  readonly asked?: {readonly question: string; readonly errand: ForegroundCommand} | undefined
  /** VMID or UPID of the selected line. */
  readonly selected?: number | string | undefined
  /** Why the last request failed. */
  readonly problem?: string
  /** When each finished task was first seen as finished, by UPID, in ms since 1970. Absent until a task is listed. */
  readonly finishedAt?: ReadonlyMap<string, number>
}

/** Another homelab command that takes over the terminal until it ends. */
export interface ForegroundCommand {
  readonly id: string
  readonly argv: readonly string[]
}

export function firstState(sample: Sample): TopState {
  const state = {sample, marks: new Map(), sort: 'M', filter: '', isTyping: false, isOnTasks: false} as const
  return withSample({...state}, sample)
}

/** Adds a new sample. Proxmox VE updates its values every 10 seconds, so rates are calculated with the time between two changes. */
export function withSample({problem: _, ...state}: TopState, sample: Sample): TopState {
  const marks = new Map<number, Mark>()
  for (const {diskReadBytes = 0, diskWriteBytes = 0, netInBytes = 0, netOutBytes = 0, vmid} of sample.resources
    .guests) {
    const [disk, net] = [diskReadBytes + diskWriteBytes, netInBytes + netOutBytes]
    const last = state.marks.get(vmid)
    const seconds = (sample.atMs - (last?.atMs ?? sample.atMs)) / 1000
    if (last !== undefined && last.disk === disk && last.net === net && seconds < 15) {
      marks.set(vmid, last)
    } else if (last === undefined || seconds <= 0) {
      marks.set(vmid, {atMs: sample.atMs, disk, net})
    } else {
      const rate = (now: number, before: number) => Math.max(0, Math.round((now - before) / seconds))
      const rates = {diskBytesPerSecond: rate(disk, last.disk), netBytesPerSecond: rate(net, last.net)}
      marks.set(vmid, {atMs: sample.atMs, disk, net, rates})
    }
  }

  // The list is also empty if it could not be read. Its old tasks must not count as new afterwards.
  if (sample.tasks.length === 0) return {...state, sample, marks}

  const finishedAt = new Map(state.finishedAt)
  const seenAt = state.finishedAt === undefined ? Number.NEGATIVE_INFINITY : sample.atMs
  for (const task of sample.tasks) {
    if (task.state !== 'running' && !finishedAt.has(task.upid)) finishedAt.set(task.upid, seenAt)
  }

  return {...state, sample, marks, finishedAt}
}

const ANNOUNCE_MS = 30_000

/** The tasks that have just finished: failed ones first, then the newest. */
export function justFinished({finishedAt, sample}: TopState): readonly TaskSummary[] {
  const seenAt = ({upid}: TaskSummary) => finishedAt?.get(upid) ?? Number.NEGATIVE_INFINITY
  const isFailed = ({state}: TaskSummary) => Number(state === 'failed')
  return sample.tasks
    .filter((task) => sample.atMs - seenAt(task) < ANNOUNCE_MS)
    .toSorted((a, b) => isFailed(b) - isFailed(a) || seenAt(b) - seenAt(a))
}

/** The guests that match the filter, sorted by usage. */
export function guestsIn({filter, marks, sample, sort}: TopState): readonly BusyGuest[] {
  const key = SORTS[sort]
  return sample.resources.guests
    .filter(
      (guest) =>
        !guest.template &&
        [guest.vmid, guest.name ?? '', guest.node, guest.status, ...guest.tags].some((value) =>
          contains(value, filter),
        ),
    )
    .map((guest): BusyGuest => ({...guest, ...marks.get(guest.vmid)?.rates}))
    .toSorted((a, b) => (b[key] ?? 0) - (a[key] ?? 0) || a.vmid - b.vmid)
}

/** True if the filter may have matched tags, which the screen does not always show. */
export function isFilteredByTag({filter, sample}: Pick<TopState, 'filter' | 'sample'>): boolean {
  return filter !== '' && sample.resources.guests.some(({tags}) => tags.some((tag) => contains(tag, filter)))
}

const contains = (value: number | string, filter: string): boolean =>
  String(value).toLowerCase().includes(filter.toLowerCase())

/** Tasks for the list: running ones first, then the newest. */
export function tasksIn({sample}: Pick<TopState, 'sample'>): readonly TaskSummary[] {
  const isRunning = ({state}: TaskSummary) => Number(state === 'running')
  return sample.tasks.toSorted((a, b) => isRunning(b) - isRunning(a) || naturalOrder(b.startedAt, a.startedAt))
}

/** Index of the selected line; the first line if the selected one no longer exists. */
export function selectedIndex(state: TopState): number {
  const {isOnTasks, selected} = state
  const keys = isOnTasks ? tasksIn(state).map(({upid}) => upid) : guestsIn(state).map(({vmid}) => vmid)
  return Math.max(0, (keys as readonly unknown[]).indexOf(selected))
}

const VERBS = dictionary<readonly [verb: string, ...flags: string[]]>({
  s: ['start'],
  t: ['shutdown'],
  c: ['console'],
  h: ['stats', '--history'],
})

const QUESTIONS = dictionary<string>({t: 'Shut down', p: 'Take a snapshot of'})

/** Handles a key: returns a new state, a command to run, or the end. */
export function press(state: TopState, key: string): ForegroundCommand | TopState | 'quit' | 'suspend' {
  if (key === '\u0003') return 'quit'
  if (key === '\u001A') return 'suspend'
  if (state.asked !== undefined) return key === 'y' ? state.asked.errand : {...state, asked: undefined}
  if (state.isHelp === true) return key === 'q' ? 'quit' : {...state, isHelp: false}
  if (state.isTyping) {
    if (key === '\r' || key === '\u001B') return {...state, isTyping: false, ...(key === '\u001B' && {filter: ''})}
    if (key === '\u007F' || key === '\b') return {...state, filter: state.filter.slice(0, -1)}
    return /^[ -~]+$/.test(key) ? {...state, filter: state.filter + key} : state
  }

  const move = {'\u001B[A': -1, k: -1, '\u001B[B': 1, j: 1, '\u001B[5~': -10, '\u001B[6~': 10}[key]
  const rows: readonly (number | string)[] = state.isOnTasks
    ? tasksIn(state).map(({upid}) => upid)
    : guestsIn(state).map(({vmid}) => vmid)
  const at = selectedIndex(state)
  if (move !== undefined) return {...state, selected: rows[Math.min(rows.length - 1, Math.max(0, at + move))]}
  if (key === 'q') return 'quit'
  if (key === '?') return {...state, isHelp: true}
  if (key === '\u001B') return state.isOnTasks ? {...state, isOnTasks: false} : {...state, filter: ''}
  if (key === '/') return {...state, isTyping: true, isOnTasks: false}
  if (key === '\t') return {...state, isOnTasks: !state.isOnTasks}
  if (key in SORTS) return {...state, sort: key as TopState['sort']}
  if (state.isOnTasks) {
    const task = tasksIn(state)[at]
    return task !== undefined && (key === 'l' || key === '\r') ? {id: 'proxmox:task:log', argv: [task.upid]} : state
  }

  const guest = guestsIn(state)[at]
  if (guest === undefined) return state

  const vmid = String(guest.vmid)
  if (key === 'l') return {id: 'proxmox:task:list', argv: ['--guest', vmid]}

  const [verb, ...flags] = VERBS[key === '\r' ? 'h' : key] ?? []
  if (verb === undefined && key !== 'p') return state

  const errand =
    verb === undefined
      ? {id: 'proxmox:snapshot:create', argv: [vmid]}
      : {id: `proxmox:${commandTopic(guest.type)}:${verb}`, argv: [vmid, ...flags]}
  const question = QUESTIONS[key]
  if (question === undefined) return errand
  return {...state, asked: {errand, question: `${question} ${guest.name ?? guestLabel(guest)}?`}}
}
