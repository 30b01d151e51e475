import {ok, okAsync, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {guestOnNode, type Guest, type GuestOnNode} from '../../domain/guest.js'
import type {CurrentGuestStatus, HistorySpan, UsagePoint} from '../../domain/guest/current-status.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {NodeLimit} from '../operation/node-limit.js'
import {Service} from '../service.js'

/** Measurements older than this are not reported as the current data rates. */
const FRESH_MS = 5 * 60 * 1000

type Rates = Pick<
  UsagePoint,
  'diskReadBytesPerSecond' | 'diskWriteBytesPerSecond' | 'netInBytesPerSecond' | 'netOutBytesPerSecond'
>

/**
 * Resource usage of a guest. Data rates are averages of the last measured minute; they are absent if the guest is stopped, or was
 * not measured recently.
 */
export interface GuestStats
  extends Rates, Omit<CurrentGuestStatus, 'agentEnabled' | 'haManaged' | 'template'>, GuestOnNode {
  /** End of the minute that the data rates belong to. */
  readonly ratesAt?: string
  readonly historySpan?: HistorySpan
  /** Oldest first. Points without measurements only have their time. */
  readonly history?: readonly UsagePoint[]
}

/** Reads the current and recent resource usage of guests. */
export class StatsService extends Service {
  private readonly limit = new NodeLimit()

  /** @param span time span of the history; without it, there is none */
  async read(guest: Guest, span?: HistorySpan): Promise<Awaited<ResultAsync<GuestStats, Failure>>> {
    return this.limit.run(guest.node, () => followingMigration(this.cluster, guest, (at) => this.readAt(at, span)))
  }

  private readAt(guest: Guest, span: HistorySpan | undefined): ResultAsync<GuestStats, Failure> {
    return this.steps(async function* () {
      const now = yield* this.guests.current(guest)
      const hour = now.status === 'stopped' ? [] : yield* this.guests.history(guest, 'hour')
      const history = yield* this.historyOf(guest, span, hour, now)
      return ok(statsOf(guest, now, ratesIn(hour), span, history))
    })
  }

  private historyOf(
    guest: Guest,
    span: HistorySpan | undefined,
    hour: readonly UsagePoint[],
    {status}: CurrentGuestStatus,
  ): ResultAsync<readonly UsagePoint[] | undefined, Failure> {
    if (span === undefined) return okAsync(undefined)
    return span === 'hour' && status !== 'stopped' ? okAsync(hour) : this.guests.history(guest, span)
  }
}

/**
 * The last measured data rates. Their age is relative to the last point of the history, so the local clock does not
 * matter.
 */
function ratesIn(points: readonly UsagePoint[]): (Rates & {readonly ratesAt: string}) | undefined {
  const measured = points.findLast(({netInBytesPerSecond}) => netInBytesPerSecond !== undefined)
  const end = points.at(-1)
  if (measured === undefined || end === undefined) return undefined
  if (Date.parse(end.time) - Date.parse(measured.time) > FRESH_MS) return undefined

  const {diskReadBytesPerSecond, diskWriteBytesPerSecond, netInBytesPerSecond, netOutBytesPerSecond, time} = measured
  return {
    ...defined({netInBytesPerSecond, netOutBytesPerSecond, diskReadBytesPerSecond, diskWriteBytesPerSecond}),
    ratesAt: time,
  }
}

function statsOf(
  guest: Guest,
  {agentEnabled: _agent, haManaged: _ha, template: _template, ...now}: CurrentGuestStatus,
  rates: ReturnType<typeof ratesIn>,
  span: HistorySpan | undefined,
  history: readonly UsagePoint[] | undefined,
): GuestStats {
  return {
    ...guestOnNode(guest),
    ...now,
    ...rates,
    ...defined({historySpan: span, history}),
  }
}
