/** Decides which faults of the backup audit the autopilot reports. */
import {UNKNOWN_CODES, type AuditCode} from '../../../domain/audit/codes.js'
import {enabledJobs} from '../../../domain/audit/coverage.js'
import type {AuditFacts} from '../../../domain/audit/facts.js'
import type {Fault} from '../../../domain/audit/finding.js'
import type {Guest} from '../../../domain/guest.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {FindingCode} from '../../core/state/catalog-records.js'
import {guestSelector, type ServiceSettings} from '../../core/settings/settings.js'
import {copyTargets, primaryTarget} from '../../core/settings/target.js'

/** The codes which say that no job will back up a guest. */
export const NO_JOB: ReadonlySet<AuditCode> = new Set(['job-disabled', 'job-never-due', 'job-on-other-node', 'no-job'])

const NEVER_REPORTED: ReadonlySet<AuditCode> = new Set<AuditCode>([
  ...UNKNOWN_CODES,
  // The next run fixes these.
  'disk-not-in-backup',
  'first-backup-pending',
  // The monitoring of the cluster reports these.
  'guest-locked',
  'storage-nearly-full',
])

/** The audit cannot see the autopilot's copies, which remove these risks. */
const ONE_LOCATION: ReadonlySet<AuditCode> = new Set(['same-node', 'same-storage', 'stored-in-itself'])

/** The catalog's own findings for the same faults. It checks for all of them in the backups that the autopilot makes. */
const IN_CATALOG: Partial<Record<AuditCode, FindingCode>> = {
  'backup-damaged': 'replica-damaged',
  'backup-had-errors': 'source-warning',
  'backup-shrank': 'size-dropped',
  'disk-excluded': 'component-excluded',
  'host-data': 'component-excluded',
  'no-disks': 'component-excluded',
  'not-frozen': 'source-warning',
  'older-backup-damaged': 'replica-damaged',
  'vmid-reused': 'guest-replaced',
}

/** False for a fault that is normal for a while, does not apply beside the autopilot, or is reported elsewhere. */
export function isReported(autopilot: Autopilot, {code, guest, severity}: Fault, facts: AuditFacts): boolean {
  const {catalog, settings} = autopilot
  if (NEVER_REPORTED.has(code)) return false
  if (code === 'no-notification') return settings.channels.length === 0
  // The guest is new, or something other than a job backs it up.
  if (code === 'no-job' && severity === 'warning') return false
  if (guest === undefined) return true

  const service = serviceOfGuest(autopilot, guest)
  if (service === undefined) {
    if (code === 'no-job') return !isLeftOut(autopilot, guest)
    return NO_JOB.has(code) || enabledJobs(guest, facts).length > 0
  }

  if (ONE_LOCATION.has(code)) return copyTargets(settings, [service]).length === 0
  if (makesBackups(autopilot, service)) return !NO_JOB.has(code) && !(code in IN_CATALOG)
  return !catalog.findings(service.name).some(({destination, code: kind}) => kind === IN_CATALOG[code] && !destination)
}

/** The service that makes or watches the backups of a guest. */
export function serviceOfGuest({settings}: Autopilot, guest: Guest): ServiceSettings | undefined {
  return settings.services.find((service) => service.backup && isGuest(service, guest))
}

/** True if the autopilot makes the scheduled backups of a service itself. */
export function makesBackups({catalog, settings}: Autopilot, service: ServiceSettings): boolean {
  const scan = catalog.scan(primaryTarget(settings, service))
  return scan?.job === undefined && !scan?.isUnscheduled
}

/** For a guest that no service backs up: true if the config file says that this is intended. */
function isLeftOut({settings}: Autopilot, guest: Guest): boolean {
  const isListed = [...settings.services, ...settings.skipped].some((service) => isGuest(service, guest))
  // `guests: all` adds every guest that is not left out on purpose.
  return isListed || settings.guests !== undefined
}

function isGuest(service: Pick<ServiceSettings, 'name' | 'type' | 'vmid'>, guest: Guest): boolean {
  if (service.type !== 'vm' && service.type !== 'lxc') return false
  const [type, selector] = guestSelector(service)
  return type === guest.type && (selector === `vmid=${guest.vmid}` || selector === guest.name)
}
