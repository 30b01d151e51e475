import {homelab, prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import type {RestoreObstacle} from '../core/drivers/restorer.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {primaryTarget} from '../core/settings/target.js'
import type {FindingDraft} from '../core/state/catalog-records.js'
import {ALL_SERVICES} from './catalog/findings.js'
import {quotedPath} from './changes/wording.js'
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

/**
 * Reports a login that cannot restore the owners of a service's files, and never fails. The backup itself is
 * complete, so the finding is not stored with it, and never sends a restore to an older one.
 */
export async function reviewOwners(autopilot: Autopilot, service: ServiceSettings): Promise<void> {
  const obstacles = await autopilot.drivers.source(service).obstacles?.('owners').unwrapOr(undefined)
  if (obstacles === undefined || autopilot.signal.aborted) return

  const unwaived = obstacles.filter(
    ({isOptional, path}) => !isOptional || !service.notBackedUp?.includes(ownersOf(path)),
  )
  const drafts = unwaived.slice(0, 1).map((obstacle) => ownersFinding(obstacle, service))
  reportFindings(autopilot, {service: service.name, codes: ['owners-not-restorable']}, drafts)
}

/** The entry in `not_backed_up` that waives the owners of a folder's files. */
function ownersOf(path: string): string {
  return `owners in ${path}`
}

function ownersFinding(
  {advice, isOptional, isRootless, path, reason}: RestoreObstacle,
  {name}: ServiceSettings,
): FindingDraft {
  const finding = {code: 'owners-not-restorable', subject: ''} as const
  if (isRootless) {
    return {
      ...finding,
      severity: 'warning',
      message: `with rootless Docker, a restore gives all files in ${quotedPath(path)} to the login's user`,
      advice: 'After a restore, change their owners from inside a container',
    }
  }

  return {
    ...finding,
    severity: 'problem',
    message: `${quotedPath(path)} could not be restored${isOptional ? ' with its owners' : ''}, because ${reason}`,
    advice: prose`${advice}. Then run: ${homelab`autopilot backup run ${name}`}`,
    ...(isOptional && {ignore: {setting: 'not_backed_up', subject: ownersOf(path)}}),
  }
}
