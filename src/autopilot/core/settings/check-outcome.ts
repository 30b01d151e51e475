/** What a health check that did not pass has found. */
export interface CheckProblem {
  /**
   * `failed`: the service does not work. `unchecked`: the check could not run, for example because its program is
   * missing. `redirected`: a login portal or another host answered in place of the application. The last two are neither
   * an outage nor a pass.
   */
  readonly kind: 'failed' | 'redirected' | 'unchecked'
  readonly reason: string
  /** Set if the check got no connection to its target: that was `refused`, or nothing answered. */
  readonly unanswered?: 'refused' | 'silent'
  /** Set if the service itself has reported the failure, so that no retry needs to confirm it. */
  readonly isReported?: true
}

/** The outcome of a health check. Undefined if it passed. */
export type CheckOutcome = CheckProblem | undefined

export const checkFailed = (reason: string): CheckProblem => ({kind: 'failed', reason})
export const noAnswer = (reason: string): CheckProblem => ({kind: 'failed', reason, unanswered: 'silent'})
export const cannotCheck = (reason: string): CheckProblem => ({kind: 'unchecked', reason})

/** Returns a failed outcome, or a pass if there is no reason. */
export function outcomeFor(reason: string | undefined): CheckOutcome {
  return reason === undefined ? undefined : checkFailed(reason)
}

/** True if a check says nothing about its service. */
export function isInconclusive(outcome: CheckOutcome): boolean {
  return outcome !== undefined && outcome.kind !== 'failed'
}

/** Returns a problem as users read it. */
export function checkText({kind, reason}: CheckProblem): string {
  return kind === 'failed' ? reason : `cannot check: ${reason}`
}

/** Returns the warning about a check that was left out because of a redirect. */
export function skippedCheckText(reason: string): string {
  return `a health check was skipped, because ${reason}`
}

/** Reads the output of an `InsideCheck` script. */
export function insideOutcome(output: string): CheckOutcome {
  const text = output.trim()
  if (text === '') return undefined

  const reason = /^cannot check: (.*)$/m.exec(text)?.[1]
  return reason === undefined ? checkFailed(text) : cannotCheck(reason)
}
