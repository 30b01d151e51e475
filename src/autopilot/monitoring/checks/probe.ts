import {isLoopbackHost} from '../../../domain/shell/simulation.js'
import type {HealthCheckContext, CheckKind} from '../../core/drivers/check.js'
import type {Programs} from '../../core/programs/program.js'
import {cannotCheck, noAnswer, type CheckOutcome} from '../../core/settings/check-outcome.js'
import {isPublic, type HealthCheck} from '../../core/settings/health-check.js'

/**
 * Runs one health check. Never throws, so that a broken check cannot abort other checks. On a timeout, the check's
 * processes and connections are closed.
 */
export async function probe(
  kind: CheckKind,
  check: HealthCheck,
  programs: Programs,
  lastReport: HealthCheckContext['lastReport'] = () => ({agoMs: 0}),
  hooks: Pick<HealthCheckContext, 'askHypervisor' | 'crashWatch' | 'onCertificate'> = {},
): Promise<CheckOutcome> {
  return programs.within(check.timeoutMs, (limited, signal) => {
    const late = new Promise<CheckOutcome>((resolve) => {
      signal.addEventListener('abort', () => resolve(noAnswer(`no answer within ${check.timeoutMs / 1000} s`)), {
        once: true,
      })
    })
    const found = simulate(kind, check, programs) ?? kind.find(check, {programs: limited, signal, lastReport, ...hooks})
    return Promise.race([late, found.catch((error: Error) => cannotCheck(error.message))])
  })
}

/**
 * When the cluster simulator is in use, asks it for the result of a health check. Returns undefined if the real check
 * should run instead, for example for a loopback address.
 */
function simulate(kind: CheckKind, check: HealthCheck, programs: Programs): Promise<CheckOutcome> | undefined {
  const host = kind.hostOf?.(check) ?? kind.serverOf?.(check)
  if (host === undefined || isLoopbackHost(host)) return undefined
  return programs
    .simulation()
    ?.answers(host)
    .then((answered) =>
      answered.match(
        (answers) => (answers ? undefined : noAnswer(`${host} does not answer`)),
        ({message}) => cannotCheck(message),
      ),
    )
}

/** True if a health check needs an internet connection, based on the name or address of its target. */
export function isExternal(kind: CheckKind, check: HealthCheck): boolean {
  const host = kind.hostOf?.(check)
  return host !== undefined && isPublic(host)
}

/**
 * True if a health check can be pointed at the temporary copy of a Compose project during a restore test. Other check
 * types would test the live project by mistake.
 */
export function isProjectCheck({type}: HealthCheck): boolean {
  return type === 'http' || type === 'tcp'
}
