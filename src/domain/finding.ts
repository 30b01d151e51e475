import type {Prose} from './text/advice.js'

/**
 * The severities of findings, worst first.
 * - `problem`: a condition that is true now. Something is broken, or data would not come back.
 * - `warning`: a risk that needs no hurry.
 * - `notice`: something to know about, such as deleted files or a forgotten snapshot. Nothing is broken.
 */
export const SEVERITIES = ['problem', 'warning', 'notice'] as const
export type Severity = (typeof SEVERITIES)[number]

/** What the audit, `doctor` or the autopilot has found. Decide by code, severity and subject, never by the texts. */
export interface Finding<Code extends string = string> {
  /** Stays the same between releases. */
  readonly code: Code
  readonly severity: Severity
  /** The guest, node, storage, path or backup that it is about. Several are separated by commas. */
  readonly subject: string
  /** The reason, without a final period. */
  readonly message: string
  /** What the user should do, in sentences. */
  readonly advice?: Prose
  /** A command line, quoted for a POSIX shell. */
  readonly fix?: Prose
}
