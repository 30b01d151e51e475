import type {AuditCode} from '../audit/codes.js'
import type {Failure, FailureKind} from '../failure.js'
import type {Finding} from '../finding.js'
import {homelab, type Prose} from '../text/advice.js'

/** A fault that the audit knows too has the audit's code. */
type DoctorCode =
  | AuditCode
  | 'backups-orphaned'
  | `ceph-${'degraded' | 'failed'}`
  | `certificate-${'expired' | 'expiring'}`
  | 'clock-wrong'
  | `disk-${'failing' | 'hot' | 'orphaned' | 'unreferenced' | 'unused' | 'worn'}`
  | 'firewall-off'
  | `guest-${'disk-full' | 'frozen'}`
  | `ha-${'disarmed' | 'failed' | 'local-disk' | 'maintenance' | 'waiting'}`
  | `node-${'outdated' | 'silent' | 'stalled' | 'unsupported'}`
  | 'permissions-missing'
  | `pool-${'data-errors' | 'degraded' | 'device-errors' | 'device-failed' | 'failed' | 'full' | 'metadata-full' | 'nearly-full'}`
  | `quorum-${'at-risk' | 'device-offline' | 'lost'}`
  | 'replication-failed'
  | 'server-unreachable'
  | 'service-stopped'
  | `snapshot-${'incomplete' | 'old'}`
  | 'storage-slow'
  | 'subscription-missing'
  | 'test-guest-left'
  | 'token-expiring'

export interface Diagnosis extends Finding<DoctorCode> {
  /** The affected part of the subject, such as a service of a node. It tells findings with the same code apart. */
  readonly part?: string
  readonly evidence?: Prose
  /** True if a check could not run, so some problems may be unreported. */
  readonly unchecked?: true
}

export interface CheckedDiagnosis extends Diagnosis {
  readonly check: string
}

/**
 * The finding for a check that failed.
 * @param where the affected nodes or guests; absent: all
 */
export function notChecked(check: string, {kind, message}: Failure, where?: string): Diagnosis {
  return {
    code: 'not-checked',
    severity: 'warning',
    subject: check,
    ...(where !== undefined && {part: where}),
    message: `not checked${where === undefined ? '' : ` on ${where}`}${kind === 'permission' ? ': missing permission' : ''}`,
    evidence: message,
    unchecked: true,
  }
}

/** The failures that only a new login repairs. */
export const NEW_LOGIN: ReadonlySet<FailureKind> = new Set([
  'authentication',
  'certificate-changed',
  'certificate-untrusted',
])

/** The finding for a server that cannot be reached; no other check is possible then. */
export function disconnected(url: string, {hint, kind, message}: Failure): Diagnosis {
  return {
    code: 'server-unreachable',
    severity: 'problem',
    subject: 'server',
    unchecked: true,
    message,
    ...(hint !== undefined && {evidence: hint}),
    ...(NEW_LOGIN.has(kind) && {fix: homelab`auth login ${url}`}),
  }
}
