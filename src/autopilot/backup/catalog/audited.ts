/** What the last audit concluded about each Proxmox guest, apart from its findings. */

import type {ServiceSettings} from '../../core/settings/settings.js'
import {isInCluster, primaryTarget} from '../../core/settings/target.js'
import {StoredValue, type ValueStore} from '../../core/state/stored-value.js'
import type {CatalogView} from './target-status.js'

export interface AuditedGuest {
  /** Time of the newest good backup on any storage, in ms since 1970. Absent if there is none. */
  readonly savedAt?: number
  /** What the audit could not check. */
  readonly doubt?: string
  /** A problem that has no finding yet, because its job is still running or the facts are incomplete. */
  readonly problem?: string
  /** The volume ID of a backup whose failed test `audit.ignore` covers. */
  readonly ignoredTest?: string
}

/** By service name. */
export const AUDITED_GUESTS = new StoredValue<AuditedGuest>('audited-guest')

/** The ID of the Proxmox job that last covered a guest, by service name. It stays when the job no longer does. */
export const LAST_JOB = new StoredValue<string>('last-job')

/** Why the last attempt to audit failed. Absent after a successful one. */
export const AUDIT_FAILURE = new StoredValue<string>('audit-failure')

/** True if the autopilot makes the scheduled backups of a service itself. */
export function makesBackups({catalog, settings}: CatalogView, service: ServiceSettings): boolean {
  const scan = catalog.scan(primaryTarget(settings, service))
  return scan?.job === undefined && !scan?.isUnscheduled
}

/** Returns the audit's conclusion for a service. It is empty if the service is not a Proxmox guest with backups. */
export function auditedGuest(view: CatalogView & {readonly state: ValueStore}, service: ServiceSettings): AuditedGuest {
  if (!service.backup || !isInCluster(service)) return {}

  const audited = AUDITED_GUESTS.get(view.state, service.name)
  // The autopilot's own runs and scans are evidence too, so their guests do not have to wait for an audit.
  if (makesBackups(view, service)) return audited ?? {}

  const failure = AUDIT_FAILURE.get(view.state, '')
  if (failure !== undefined) return {...audited, doubt: failure}
  return audited ?? {doubt: 'they were not audited yet'}
}
