/** Decides which faults of the backup audit the autopilot reports. */

import type {AuditCode} from '../../../domain/audit/codes.js'
import {enabledJobs} from '../../../domain/audit/coverage.js'
import type {AuditFacts} from '../../../domain/audit/facts.js'
import type {Fault} from '../../../domain/audit/finding.js'
import type {Guest} from '../../../domain/guest.js'
import type {Autopilot} from '../../core/autopilot.js'
import {guestSelector, type ServiceSettings} from '../../core/settings/settings.js'
import {copyTargets} from '../../core/settings/target.js'
import type {FindingCode} from '../../core/state/catalog-records.js'
import {makesBackups} from '../catalog/audited.js'

/** The codes which say that no job will back up a guest. */
export const NO_JOB: ReadonlySet<AuditCode> = new Set(['job-disabled', 'job-never-due', 'job-on-other-node', 'no-job'])

const WITHOUT_ALERT: ReadonlySet<AuditCode> = new Set([
  // The next run fixes these.
  'disk-not-in-backup',
  'first-backup-pending',
  // The monitoring of the cluster reports these.
  'guest-locked',
  'storage-nearly-full',
  // The finding `not-restorable` says so if the autopilot really lacks that access.
  'restore-needs-root',
])

/** The audit cannot see the autopilot's copies, which remove these risks. */
const ONE_LOCATION: ReadonlySet<AuditCode> = new Set(['same-node', 'same-storage', 'stored-in-itself'])

/** The findings that the autopilot's own runs open for the same faults, in order to hold the last good backup. */
const IN_CATALOG: Partial<Record<AuditCode, FindingCode>> = {
  'backup-damaged': 'replica-damaged',
  'backup-had-errors': 'source-warning',
  'backup-shrank': 'size-dropped',
  'disk-excluded': 'component-excluded',
  'disk-not-in-backup': 'component-excluded',
  'no-disks': 'component-excluded',
  'not-frozen': 'source-warning',
  'older-backup-damaged': 'replica-damaged',
  'vmid-reused': 'guest-replaced',
}

/** A backup run of the autopilot sends its own notice for these. */
const SEEN_BY_RUNS: ReadonlySet<AuditCode> = new Set([
  'backup-had-errors',
  'backup-shrank',
  'not-frozen',
  'older-backup-damaged',
  'vmid-reused',
])

/** False only for a fault that the autopilot's config file answers, which the audit cannot read. */
export function applies(autopilot: Autopilot, fault: Fault, facts: AuditFacts): boolean {
  const {settings} = autopilot
  const {code, guest, severity} = fault
  if (code === 'no-notification') return settings.channels.length === 0
  if (guest === undefined) return true

  const service = serviceOfGuest(autopilot, guest)
  if (service === undefined) {
    if (code === 'no-job') return severity === 'problem' && !isLeftOut(autopilot, guest)
    return !WITHOUT_ALERT.has(code) && (NO_JOB.has(code) || enabledJobs(guest, facts).length > 0)
  }

  if (ONE_LOCATION.has(code)) return copyTargets(settings, [service]).length === 0
  return !isInCatalog(autopilot, service, fault)
}

/** True if the catalog has a finding for this fault that weighs as much, or the user has acknowledged it there. */
function isInCatalog(autopilot: Autopilot, service: ServiceSettings, {code, paths, severity}: Fault): boolean {
  const same = autopilot.catalog
    .findings(service.name)
    .filter((finding) => finding.code === IN_CATALOG[code] && finding.destination === undefined)
    .filter(({subject}) => paths?.includes(subject) ?? true)
  if (code === 'backup-shrank' && makesBackups(autopilot, service)) {
    return severity !== 'problem' || same.every(({acknowledgedAt}) => acknowledgedAt !== undefined)
  }

  return same.some((finding) => severity !== 'problem' || finding.severity === 'problem')
}

/** True for a fault that is normal for a while, or whose alert comes from the monitoring or from a backup run. */
export function isSilent(autopilot: Autopilot, {code, guest, isNew, isOmission, severity}: Fault): boolean {
  // The owner has a day to add a new guest to a job, or to delete it. After that, it gets another finding.
  if (isNew === true || WITHOUT_ALERT.has(code)) return true

  const service = guest && serviceOfGuest(autopilot, guest)
  const isSeenByRuns = code === 'disk-excluded' ? severity === 'problem' && !isOmission : SEEN_BY_RUNS.has(code)
  return isSeenByRuns && service !== undefined && makesBackups(autopilot, service)
}

/** The service that makes or watches the backups of a guest. */
export function serviceOfGuest({settings}: Autopilot, guest: Guest): ServiceSettings | undefined {
  return settings.services.find((service) => service.backup && isGuest(service, guest))
}

/** For a guest that no service backs up: true if the config file says that this is intended. */
function isLeftOut({settings}: Autopilot, guest: Guest): boolean {
  const isListed = [...settings.services, ...settings.skipped].some((service) => isGuest(service, guest))
  // `guests: all` adds every guest that is not left out on purpose.
  return isListed || settings.guests !== undefined
}

/** True if a service of the config file stands for this guest. */
export function isGuest(service: Pick<ServiceSettings, 'name' | 'type' | 'vmid'>, guest: Guest): boolean {
  if (service.type !== 'vm' && service.type !== 'lxc') return false

  const [type, selector] = guestSelector(service)
  return type === guest.type && (selector === `vmid=${guest.vmid}` || selector === guest.name)
}
