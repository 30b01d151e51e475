/** Tasks that end with OK while their work goes on in another task (docs/proxmox/tasks.md, "Tasks that hand work on"). */

import {dictionary} from '../dictionary.js'
import type {TaskSummary} from './task.js'
import {compareUpids} from './upid.js'

interface HandOff {
  /** The types of the tasks that do the work. */
  readonly work: RegExp
  /** The types of the tasks that give the guest another goal. */
  readonly replacedBy: RegExp
  /** True if HA tries the work again after a failure. */
  readonly isRetried?: true
  /** True if the work is optional. It then begins before the task ends. */
  readonly isOptional?: true
}

const ENDS_RUN = /^(?:ha|qm|vz)(?:stop|shutdown|reboot|suspend|pause|rollback|restore|destroy)$/
const START: HandOff = {work: /^(?:qm|vz)start$/, replacedBy: ENDS_RUN}
const OPTIONAL_START: HandOff = {work: /^(?:ha|qm|vz)start$/, replacedBy: ENDS_RUN, isOptional: true}

const HAND_OFFS = dictionary<HandOff>({
  hamigrate: {work: /^(?:q|vz)migrate$/, replacedBy: /^(?:hamigrate|(?:qm|vz)destroy)$/},
  hastart: {...START, isRetried: true},
  hastop: {work: /^(?:qm|vz)(?:stop|shutdown)$/, replacedBy: /^(?:ha|qm|vz)(?:start|rollback|restore|destroy)$/},
  qmreboot: START,
  qmcreate: OPTIONAL_START,
  qmrestore: OPTIONAL_START,
  qmrollback: OPTIONAL_START,
  vzcreate: OPTIONAL_START,
  vzrestore: OPTIONAL_START,
  vzrollback: OPTIONAL_START,
})

/** A task that starts later than this after a request is not its work. HA usually needs 20 seconds. */
const MAX_DELAY_MS = 10 * 60_000

/** What the task list says about the work that a task has handed on. */
export interface HandedWork {
  /** The latest attempt at the work. Absent if none is listed: it has not begun, or the login may not see it. */
  readonly attempt: TaskSummary | undefined
  /** True if a later task has given the guest another goal, so that its state says nothing about this work. */
  readonly isReplaced: boolean
  /** When the attempt has ended, or else the task itself, in ms since 1970. Undefined while the attempt runs. */
  readonly endedMs: number | undefined
}

/** Says whether tasks of this type always hand their work on, only with an option such as `start`, or never. */
export function handsWorkOn(type: string): 'always' | 'never' | 'optionally' {
  const handOff = HAND_OFFS[type]
  if (handOff === undefined) return 'never'
  return handOff.isOptional ? 'optionally' : 'always'
}

/** True for a task that only queues a request for the HA manager, which acts 10 to 20 seconds later. */
export function isHaRequest(type: string): boolean {
  return type.startsWith('ha') && handsWorkOn(type) === 'always'
}

/**
 * Finds the work that a finished task has handed on.
 * @param tasks the tasks of its guest, in any order
 */
export function findHandedWork(
  request: {readonly upid: string; readonly type: string; readonly startTime: Date},
  tasks: readonly TaskSummary[],
): HandedWork {
  const handOff = HAND_OFFS[request.type]
  const requestedMs = new Date(tasks.find(({upid}) => upid === request.upid)?.endedAt ?? request.startTime).getTime()
  if (handOff === undefined) return {attempt: undefined, isReplaced: false, endedMs: requestedMs}

  const later = tasks.filter(({upid}) => compareUpids(upid, request.upid) > 0)
  let attempt: TaskSummary | undefined
  let isReplaced = false
  let endedMs: number | undefined = requestedMs
  for (const task of later.toSorted((a, b) => compareUpids(a.upid, b.upid))) {
    const isWork = handOff.work.test(task.type)
    const isExpected = attempt === undefined || (handOff.isRetried === true && attempt.state === 'failed')
    const delayMs: number = Date.parse(task.startedAt) - (endedMs ?? requestedMs)
    const isInTime = delayMs <= (handOff.isOptional ? 0 : MAX_DELAY_MS)
    isReplaced = isWork ? !isExpected || !isInTime : handOff.replacedBy.test(task.type)
    if (isReplaced) break
    if (!isWork) continue

    attempt = task
    endedMs = task.endedAt === undefined ? undefined : Date.parse(task.endedAt)
  }

  return {attempt, isReplaced, endedMs}
}
