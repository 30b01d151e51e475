/**
 * Finds the crashes of containers between two health checks. `docker inspect` counts restarts, but resets the exit code
 * with each. The events have the exit codes, but a busy host forgets them within minutes. So both are needed.
 */

import {shellScript} from '../../../domain/shell/script.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import {
  CRASH_WINDOW_MS,
  type ContainerNews,
  type Crash,
  type CrashWatch,
  type SeenContainer,
} from '../../core/settings/crashes.js'
import type {Docker} from './backup/definitions.js'
import type {Container} from './compose/types.js'
import {runDocker} from './containers.js'
import listExits from './scripts/list-exits.sh'

const LIST_EXITS = shellScript([listExits])
/** A signal explains an exit this much later at most. An earlier one has only asked for a reload. */
const MAX_STOP_MS = 5 * 60_000
/** Docker itself takes a start for successful after this time. */
const STARTED_MS = 10_000

interface ContainerEvent {
  /** By the clock of the Docker host, in ms since 1970. */
  readonly at: number
  readonly action: string
  readonly id: string
  readonly exitCode: string
}

interface Exit {
  readonly at: number
  readonly cause: 'command' | 'crash' | 'done'
}

/** Tells a watch what has happened to the containers. Asks Docker only if one has started or exited. Never fails. */
export async function reportCrashes(
  containers: readonly Container[],
  watch: CrashWatch | undefined,
  {host, programs}: Docker,
): Promise<void> {
  if (watch === undefined) return

  const seen = containers.map((container) => seenOf(container))
  const changed = seen.filter((container) => hasChanged(container, watch.known))
  const words = [String(CRASH_WINDOW_MS / 1000), ...changed.map(({id}) => `--filter=container=${id}`)]
  const printed = changed.length === 0 ? '' : (await runDocker(LIST_EXITS, words, host, programs)).unwrapOr('')
  watch.report(containerNews(seen, watch.known, printed))
}

/**
 * Compares containers with what the previous check has seen. An exit with code 0 is no crash, and neither is one after
 * a signal from a command. A restart that no event explains counts as a crash.
 * @param printed the output of `list-exits.sh`
 */
export function containerNews(
  seen: readonly SeenContainer[],
  known: readonly SeenContainer[],
  printed: string,
): ContainerNews {
  const [seconds, ...lines] = trimmedLines(printed)
  const now = Number(seconds) * 1000
  const events = lines.map((line): ContainerEvent => {
    const [nanoseconds, action = '', id = '', exitCode = ''] = line.split(' ')
    return {at: Number(nanoseconds) / 1e6, action, id, exitCode}
  })

  const crashes: Crash[] = []
  const looping: SeenContainer[] = []
  let wasRestartedByHand = false
  for (const container of seen) {
    const {id, name, restartCount} = container
    const before = known.find((other) => other.id === id)
    if (before === undefined && known.some((other) => other.name === name)) wasRestartedByHand = true
    if (!hasChanged(container, known)) continue

    const all = exitsOf(events.filter((event) => event.id === id))
    const counted = before === undefined ? [] : exitsUntil(before, all)
    const exits = exitsUntil(container, all).filter((exit) => !counted.includes(exit))
    if (before !== undefined && exits.some(({cause}) => cause === 'command')) wasRestartedByHand = true

    for (const {at, cause} of exits) {
      if (cause === 'crash') crashes.push({id, name, agoMs: Math.max(0, Math.round(now - at))})
    }

    const isFresh = container.isRunning && restartCount > 0 && now - Date.parse(container.startedAt) < STARTED_MS
    if (isFresh && exitsUntil(container, all).at(-1)?.cause === 'crash') looping.push(container)

    const unexplained = restartCount - (before?.restartCount ?? restartCount) - exits.length
    for (let count = 0; count < unexplained; count++) crashes.push({id, name})
  }

  const marked = seen.map((container) =>
    looping.includes(container) ? {...container, isBetweenCrashes: true as const} : container,
  )
  return {seen: marked, crashes, wasRestartedByHand}
}

function seenOf({id, name, providers, restartCount = 0, service, startedAt, status}: Container): SeenContainer {
  const isRunning = status === 'running' || status === 'paused'
  return {id, name: service ?? name, startedAt, isRunning, restartCount, providers}
}

function hasChanged({id, isRunning, restartCount, startedAt}: SeenContainer, known: readonly SeenContainer[]): boolean {
  const before = known.find((other) => other.id === id)
  if (before === undefined) return restartCount > 0
  if (before.isBetweenCrashes) return true
  return before.startedAt !== startedAt || before.isRunning !== isRunning || before.restartCount !== restartCount
}

/** @param events those of one container, oldest first */
function exitsOf(events: readonly ContainerEvent[]): Exit[] {
  const exits: Exit[] = []
  for (const [index, {action, at, exitCode}] of events.entries()) {
    if (action !== 'die') continue

    const previous = events[index - 1]
    if (previous?.action === 'kill' && at - previous.at < MAX_STOP_MS) exits.push({at, cause: 'command'})
    else exits.push({at, cause: exitCode === '0' ? 'done' : 'crash'})
  }

  return exits
}

/** Returns the exits that had happened when a container was seen. */
function exitsUntil({isRunning, startedAt}: SeenContainer, exits: readonly Exit[]): readonly Exit[] {
  const earlier = exits.filter(({at}) => at < Date.parse(startedAt))
  return isRunning ? earlier : exits.slice(0, earlier.length + 1)
}
