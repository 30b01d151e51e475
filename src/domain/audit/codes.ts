/** The stable codes of findings, in the order of the audit's six questions. docs/reference/audit-codes.md explains each. */
export const AUDIT_CODES = [
  // Will the guest be backed up?
  'no-job',
  'job-disabled',
  'job-on-other-node',
  'job-never-due',
  'job-storage-unusable',
  'job-empty',
  'job-lists-deleted-guest',
  'exclusion-inherited',
  'guest-locked',
  'test-guest-left',
  // Was it?
  'backup-failed',
  'run-failed',
  'run-missed',
  'run-stuck',
  'backup-missing',
  'backup-too-old',
  'first-backup-pending',
  // Is everything in it?
  'no-disks',
  'disk-excluded',
  'disk-not-in-backup',
  'path-excluded',
  'host-data',
  'restore-needs-root',
  // Is it this guest's, and is it intact?
  'vmid-reused',
  'vmid-shared',
  'backup-damaged',
  'older-backup-damaged',
  'test-failed',
  'unit-failed',
  'not-verified',
  'backup-shrank',
  'no-checksum',
  'not-frozen',
  'backup-had-errors',
  // Would it survive?
  'same-node',
  'same-storage',
  'not-mounted',
  'stored-in-itself',
  'sync-behind',
  'key-mismatch',
  'key-only-on-nodes',
  'keeps-one-backup',
  'retention-conflict',
  'storage-nearly-full',
  // Would anybody hear of a failure?
  'no-notification',
  // Parts that could not be checked
  'node-offline',
  'storage-offline',
  'not-checked',
] as const

export type AuditCode = (typeof AUDIT_CODES)[number]

/** A finding with one of these codes makes its guests `unknown`. */
export const UNKNOWN_CODES: ReadonlySet<AuditCode> = new Set(['node-offline', 'storage-offline', 'not-checked'])
