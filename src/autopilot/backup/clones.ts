import os from 'node:os'
import type {Autopilot} from '../core/autopilot.js'
import type {Receipt} from '../core/state/catalog-records.js'
import {StoredValue} from '../core/state/stored-value.js'
import {ALL_SERVICES, reconcile} from './catalog/findings.js'
import {applyFindings} from './findings.js'

/** Set for each host name that was reported, because every scan lists its backups again. */
const IS_REPORTED = new StoredValue<true>('reported-clone')

/**
 * True if a second machine made a backup, although the backup has this installation's signature and config file.
 * Another host name alone proves nothing, because the installation may have moved or been renamed. So this host must
 * have made an earlier backup, and must not know the run.
 * @param known the recorded backups of the service, at all destinations
 */
export function isFromClone({computer, run, time}: Receipt, known: readonly Receipt[]): boolean {
  const ownName = os.hostname()
  if (computer === undefined || computer === ownName) return false
  return (
    known.some((receipt) => receipt.computer === ownName && receipt.time < time) &&
    !known.some((receipt) => receipt.run === run)
  )
}

/** Opens a notice about a machine that writes backups as this installation, once for each host name. */
export function reportClone(autopilot: Autopilot, computer: string): void {
  const {state, timing} = autopilot
  if (IS_REPORTED.get(state, computer)) return

  IS_REPORTED.set(state, computer, true)
  const draft = {
    code: 'installation-cloned',
    subject: computer,
    severity: 'notice',
    message: `the machine ${computer} has stored backups with this autopilot's signing key and config file. They are restored only if you select them with --backup`,
    advice: 'If that machine is a clone, stop its autopilot, or give it other destinations',
  } as const
  applyFindings(autopilot, reconcile([], {service: ALL_SERVICES}, [draft], timing.now()))
}
