import type {Failure} from '../../domain/failure.js'
import {DAY_MS} from '../../domain/time/duration.js'
import type {Autopilot} from '../core/autopilot.js'
import {StoredValue} from '../core/state/stored-value.js'
import {isOffline} from './channel-failures.js'
import type {Route} from './records.js'

const FIRST_PAUSE_MS = 30_000
const MAX_PAUSE_MS = 15 * 60_000
/** Even a final refusal is retried: a reverse proxy also answers 404 while the service behind it restarts. */
const MAX_REFUSED_PAUSE_MS = 3_600_000
const MAX_RETRY_AFTER_MS = DAY_MS
/** A notification server may answer "try again later" for this long before it is reported as failed. */
const BUSY_MS = 15 * 60_000

/** Times are in ms since 1970. */
interface Pause {
  /** Absent for the pause of the whole channel. */
  readonly recipient?: string | undefined
  readonly firstFailedAt: number
  readonly lastFailedAt: number
  readonly endsAt: number
  /** Why the last attempt has failed. */
  readonly reason: string
}

const PAUSES = new StoredValue<readonly Pause[]>('channel-pauses')

/** Returns how long to wait after a failed delivery. The pause doubles with each attempt. Times are in ms. */
function pauseMs(failingForMs: number, {details, kind}: Failure): number {
  const limit = kind === 'refused' || details?.isPermanent === true ? MAX_REFUSED_PAUSE_MS : MAX_PAUSE_MS
  const asked = Math.min(Math.ceil((details?.retryAfterSeconds ?? 0) * 1000), MAX_RETRY_AFTER_MS)
  return Math.max(Math.min(failingForMs + FIRST_PAUSE_MS, limit), asked)
}

/** Remembers which channels and recipients have failed, and when they are tried again. */
export class Pauses {
  constructor(private readonly autopilot: Autopilot) {}

  /** Returns the time of the next attempt in ms since 1970, or 0 if the last attempt has not failed. */
  endOf(route: Route): number {
    return this.find(route)?.endsAt ?? 0
  }

  /** Records a failed attempt. */
  extend(route: Route, failed: Failure): void {
    const {channel, recipient} = route
    const now = this.autopilot.timing.now()
    // Attempts without a network bother no server, and the alerts should arrive as soon as it is back.
    const grows = failed.details !== undefined || !isOffline(this.autopilot, failed)
    const firstFailedAt = grows ? (this.find(route)?.firstFailedAt ?? now) : now
    const endsAt = now + pauseMs(now - firstFailedAt, failed)
    const pause = {recipient, firstFailedAt, lastFailedAt: now, endsAt, reason: failed.message}
    this.save(channel, [...this.of(channel).filter((other) => other.recipient !== recipient), pause])
  }

  /** Ends the pauses of a channel and of its recipients, except those for which `keeps` is true. */
  end(channel: string, keeps: (recipient: string | undefined) => boolean = () => false): void {
    const kept = this.of(channel).filter(({recipient}) => keeps(recipient))
    this.save(channel, kept)
  }

  /** True if the server has only asked for a later attempt, and has not kept an alert waiting for long. */
  isBrief(route: Route, {details}: Failure): boolean {
    const pause = this.find(route)
    if (details?.isBusy !== true || pause === undefined) return false
    return pause.lastFailedAt - pause.firstFailedAt < BUSY_MS && pause.endsAt - pause.lastFailedAt <= BUSY_MS
  }

  /** Returns the pause that the last attempt has caused, even if it is over. */
  find({channel, recipient}: Route): Pause | undefined {
    return this.of(channel).find((pause) => pause.recipient === recipient)
  }

  /** A failure that is dated in the future comes from a wrong clock, and must not hold back alerts. */
  private of(channel: string): Pause[] {
    const {state, timing} = this.autopilot
    return (PAUSES.get(state, channel) ?? []).filter(({lastFailedAt}) => lastFailedAt <= timing.now())
  }

  private save(channel: string, pauses: readonly Pause[]): void {
    if (pauses.length === 0) PAUSES.delete(this.autopilot.state, channel)
    else PAUSES.set(this.autopilot.state, channel, pauses)
  }
}
