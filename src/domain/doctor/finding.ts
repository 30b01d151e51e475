import type {AuditCode} from '../audit/codes.js'
import type {Failure, FailureKind} from '../failure.js'
import {shellLine, shellWord} from '../text/shell-words.js'

/** `error`: broken now. `warning`: will fail, or loses data if something else fails. `info`: worth cleaning up. */
export const SEVERITIES = ['error', 'warning', 'info'] as const
export type Severity = (typeof SEVERITIES)[number]

/** A problem, and the command that fixes it. */
export interface Diagnosis {
  readonly severity: Severity
  /** The node, storage or guest; several are separated by commas. */
  readonly subject: string
  readonly message: string
  /** Only for findings of the backup audit. */
  readonly code?: AuditCode
  readonly evidence?: string
  /** A command that works in any shell on this machine. */
  readonly fix?: string
  /** True if a check could not run, so some problems may be unreported. */
  readonly unchecked?: true
}

/** A `homelab proxmox` command line. Quotes all words, because names from the server can contain anything. */
export function proxmox(...words: readonly string[]): string {
  return shellLine(['homelab', 'proxmox', ...words])
}

export interface Finding extends Diagnosis {
  readonly check: string
}

/** Sorts findings by severity, the most severe first, and keeps the order of the checks within one. */
export function bySeverity(findings: readonly Finding[]): Finding[] {
  return SEVERITIES.flatMap((severity) => findings.filter((finding) => finding.severity === severity))
}

/**
 * The finding for a check that failed.
 * @param where the affected nodes or guests; absent: all
 */
export function notChecked(check: string, {kind, message}: Failure, where?: string): Diagnosis {
  return {
    severity: 'warning',
    subject: check,
    message: `not checked${where === undefined ? '' : ` on ${where}`}${kind === 'permission' ? ': missing permission' : ''}`,
    evidence: message,
    unchecked: true,
  }
}

const NEW_LOGIN: ReadonlySet<FailureKind> = new Set(['authentication', 'certificate-changed', 'certificate-untrusted'])

/** The finding for a server that cannot be reached; no other check is possible then. */
export function disconnected(url: string, {hint, kind, message}: Failure): Diagnosis {
  return {
    severity: 'error',
    subject: 'server',
    unchecked: true,
    message,
    ...(hint !== undefined && {evidence: hint}),
    ...(NEW_LOGIN.has(kind) && {fix: `homelab auth login ${shellWord(url)}`}),
  }
}
