import type {Autopilot} from '../core/autopilot.js'
import {primaryTarget} from '../core/settings/target.js'
import type {FindingDraft} from '../core/state/catalog-records.js'
import {ALL_SERVICES} from './catalog/findings.js'
import {reportFindings} from './findings.js'

/**
 * Reports missing permissions, and never fails. It checks for:
 * - guest backups with root-only settings that the current credentials cannot restore
 * - access that the autopilot lacks when deployed in its own container
 */
export async function reviewRestoreAccess(autopilot: Autopilot): Promise<void> {
  const {catalog, drivers, settings, signal} = autopilot
  const missing = await autopilot.installation.missingGrants?.(autopilot)
  if (missing !== undefined && !signal.aborted) {
    reportFindings(autopilot, {service: ALL_SERVICES, codes: ['access-missing']}, missing)
  }

  const demands = settings.services.flatMap((service) => {
    const receipts = service.backup
      ? catalog.replicas(primaryTarget(settings, service)).map(({receipt}) => receipt)
      : []
    const [newest] = receipts.filter(({components}) => components !== undefined).sort((a, b) => b.time - a.time)
    const rootSettings = newest?.components?.flatMap((component) => component.rootSettings ?? []) ?? []
    return rootSettings.length === 0 ? [] : [{service, rootSettings}]
  })
  const blocked = demands.length === 0 ? [] : await drivers.unrestorable?.(demands)
  if (blocked === undefined || signal.aborted) return
  if (blocked.length === 0 && !catalog.findings(ALL_SERVICES).some(({code}) => code === 'not-restorable')) return

  const guests = blocked.map(({name, settings: names}) => `${name} (${names})`).join(', ')
  const draft: FindingDraft = {
    code: 'not-restorable',
    subject: blocked
      .map(({name}) => name)
      .sort()
      .join('\n'),
    severity: blocked.every(({isMinor}) => isMinor) ? 'warning' : 'problem',
    message: `the current credentials cannot restore some settings of ${guests}. Only root@pam may restore them, and ${blocked[0]?.reason}`,
    advice: 'Allow SSH as root to the nodes, or log in as root@pam with a password',
  }
  reportFindings(autopilot, {service: ALL_SERVICES, codes: ['not-restorable']}, blocked.length === 0 ? [] : [draft])
}
