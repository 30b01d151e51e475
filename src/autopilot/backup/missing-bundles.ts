import {compact} from '../../domain/compact.js'
import {prose} from '../../domain/text/advice.js'
import {DAY_MS} from '../../domain/time/duration.js'
import type {Autopilot} from '../core/autopilot.js'
import {activeBundleTargets, copyTargets, type BackupTarget} from '../core/settings/target.js'
import type {FindingDraft} from '../core/state/catalog-records.js'
import {StoredValue} from '../core/state/stored-value.js'
import {ALL_SERVICES} from './catalog/findings.js'
import {reportFindings, storeCommand} from './findings.js'
import {newestIntact} from './lookup.js'

/** When a recovery bundle was last confirmed to be current (ms since 1970), or why it was not, by target name. */
export const BUNDLE_CHECK = new StoredValue<number | 'failed' | 'kept'>('bundle-check')

/** Returns the bundle targets of the active destinations that have copies, but no recovery bundle. Uses only recorded data. */
export function missingBundles(autopilot: Autopilot): BackupTarget[] {
  const {settings, state} = autopilot
  const hasBackup = (target: BackupTarget): boolean => newestIntact(autopilot, target) !== undefined
  return activeBundleTargets(settings).filter((target) => {
    const {destination, name} = target
    // A bundle that is kept for its lost guests may be that of another installation, which the catalog omits.
    if (destination.isPrimary || hasBackup(target) || BUNDLE_CHECK.get(state, name) === 'kept') return false
    return copyTargets({copies: [destination]}, settings.services).some((copy) => hasBackup(copy))
  })
}

/**
 * Returns the missing bundles that should be stored now. A full or damaged destination is tried once a day.
 * @param pauseMs time to wait after any other attempt
 */
export function dueBundles(autopilot: Autopilot, pauseMs: number): BackupTarget[] {
  return missingBundles(autopilot).filter(({name}) => {
    const last = autopilot.state.lastStep(name, 'copy')
    const isCostly = last?.result?.kind === 'no-capacity' || last?.result?.kind === 'check-failed'
    return autopilot.timing.now() - (last?.startedAt ?? 0) >= (isCostly ? DAY_MS : pauseMs)
  })
}

/** Reports the missing recovery bundles at the destinations of these targets, and closes all resolved reports. */
export function reviewBundles(autopilot: Autopilot, targets: readonly BackupTarget[]): void {
  const missing = missingBundles(autopilot)
  const reported = autopilot.catalog.findings(ALL_SERVICES).filter(({code}) => code === 'bundle-missing')
  const names = [...targets.map(({destination}) => destination.name), ...reported.map(({destination}) => destination)]
  for (const name of new Set(compact(names))) {
    const drafts = missing.filter(({destination}) => destination.name === name).map((target) => draftOf(target))
    reportFindings(autopilot, {service: ALL_SERVICES, destination: name, codes: ['bundle-missing']}, drafts)
  }
}

function draftOf(target: BackupTarget): FindingDraft {
  return {
    code: 'bundle-missing',
    subject: '',
    severity: 'problem',
    message: `${target.destination.name} has no recovery bundle (config backup), so a recovery cannot start from it`,
    advice: prose`To store it: ${storeCommand(target)}`,
  }
}
