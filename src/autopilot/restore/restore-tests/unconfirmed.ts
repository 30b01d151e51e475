import {failure, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {isNotTestable, notTestable} from '../../backup/catalog/test-outcome.js'
import {reportFindings} from '../../backup/findings.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {hostSpace} from './test-host.js'
import type {RunningTest} from './trial.js'

const CODE = 'test-unconfirmed'

/**
 * Handles the failure of an application that was started without some of its files. The backup may be fine, so the
 * test becomes `unconfirmed`. Such a test sends no alert, so this also opens a warning.
 */
export function reportUnconfirmed(
  {autopilot, service: {name}}: RunningTest,
  failed: Failure,
  host: RemoteHost | undefined,
): Failure {
  if (isNotTestable(failed) || failed.kind === 'refused') return failed

  const message = `the application failed its restore test, possibly because there was no space for all its files: ${failed.message}`
  const remedy =
    host === undefined
      ? 'Set backup.work_folder to a folder with more free space'
      : `Free some space in ${hostSpace(host)}, or give the autopilot's machine Docker and a large backup.work_folder`
  const advice = prose`${remedy}, then test again: ${homelab`autopilot backup test ${name}`}`
  reportFindings(autopilot, {service: name, codes: [CODE]}, [
    {code: CODE, subject: name, severity: 'warning', message, advice},
  ])
  return notTestable(failure('check-failed', message, {hint: advice}))
}

/** Ends the warning of `reportUnconfirmed`, if it is open. */
export function endUnconfirmed(autopilot: Autopilot, service: string): void {
  reportFindings(autopilot, {service, codes: [CODE]}, [])
}
