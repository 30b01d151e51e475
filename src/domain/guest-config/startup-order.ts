import {ok, type Result} from 'neverthrow'
import {defined} from '../defined.js'
import {fail, type Failure} from '../failure.js'
import {parsePropertyString} from '../text/property-string.js'

/** A guest's `startup` option: its position in the boot and shutdown order, and the delays. */
export interface Startup {
  /** Guests with the lowest number start first. Guests without a number start after all others, and shut down before them. */
  readonly order?: number
  /** Delay after the start of this guest, before the next one is started. */
  readonly upSeconds?: number
  /** Default time limit for the shutdown; the server applies it too. */
  readonly downSeconds?: number
}

/** Guests that are started or shut down at the same time. */
interface StartupGroup<G> {
  readonly order?: number
  readonly members: readonly {readonly guest: G; readonly startup: Startup}[]
}

/** `start`: ascending; `stop`: descending. */
export type StartupDirection = 'start' | 'stop'

/** Parses `order=2,up=30,down=60`; a number alone is the order. Ignores values that are not integers. */
export function parseStartup(value: unknown): Startup {
  const parts = parsePropertyString(value === undefined || value === null ? '' : String(value), {defaultKey: 'order'})
  const number = (key: string): number | undefined => {
    const text = parts.get(key)?.trim() ?? ''
    return /^\d+$/.test(text) ? Number(text) : undefined
  }

  const order = number('order')
  const upSeconds = number('up')
  const downSeconds = number('down')
  return {
    ...defined({order, upSeconds, downSeconds}),
  }
}

/** Normalizes `startup` for Proxmox VE: `2,up=30` becomes `order=2,up=30`. Fails with `usage` for an invalid value. */
export function startupValue(text: string): Result<string, Failure> {
  const value = /^\d+(?:,|$)/.test(text) ? `order=${text}` : text
  return /^(?:order|up|down)=\d+(?:,(?:order|up|down)=\d+)*$/.test(value)
    ? ok(value)
    : fail('usage', `invalid value for --startup: "${text}"`, {
        hint: 'Use e.g. order=2,up=30,down=60: the position, and the delays after start and for shutdown in seconds',
        details: {field: 'startup', value: text},
      })
}

/** Groups guests like a node does at boot and shutdown: guests with the same order form one group, in their original sequence. */
export function startupGroups<G>(
  members: readonly {readonly guest: G; readonly startup: Startup}[],
  direction: StartupDirection,
): StartupGroup<G>[] {
  const groups = new Map<number, {guest: G; startup: Startup}[]>()
  for (const member of members) {
    const order = member.startup.order ?? Infinity
    const group = groups.get(order)
    if (group === undefined) groups.set(order, [member])
    else group.push(member)
  }

  return [...groups]
    .sort(([a], [b]) => (direction === 'start' ? a - b : b - a))
    .map(([order, sorted]) => ({...(order !== Infinity && {order}), members: sorted}))
}
