const HEARTBEAT_MS = 1000
/** A busy machine delays timers too, but not by this much. */
const MAX_GAP_MS = 5000

/**
 * Returns a function for `Clock.suspendedMs`. It adds up the gaps between the beats of a timer, because the monotonic
 * clock stops during sleep only on Linux.
 */
export function suspendCounter(): () => number {
  let suspendedMs = 0
  let lastBeat: number | undefined
  const beat = (): number => {
    const now = Date.now()
    if (lastBeat === undefined) setInterval(beat, HEARTBEAT_MS).unref()
    else suspendedMs += Math.max(0, now - lastBeat - MAX_GAP_MS)

    lastBeat = now
    return suspendedMs
  }

  return beat
}
