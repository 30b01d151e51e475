import type {Severity} from '../../domain/finding.js'
import {printable} from './text-width.js'

interface PrintedFinding {
  readonly severity: Severity | 'unknown'
  readonly code: string
  /** Starts with the subject. */
  readonly message: string
  readonly advice?: string | undefined
  readonly fix?: string | undefined
}

const COLORS = {problem: 'red', unknown: 'yellow', warning: 'yellow', notice: 'blue'} as const

/** Formats a finding of `doctor` or the audit: a line each for the message, the advice and the fix. */
export function findingLines({advice, code, fix, message, severity}: PrintedFinding): string[] {
  const lines = [`${severity} [${code}] ${message}`]
  if (advice) lines.push(`  ${advice}`)
  if (fix) lines.push(`  ${fix}`)
  // A line break from the server must not start a fake fix.
  return lines.map((line) => printable(line))
}

/** Colours the severities that `findingLines` printed. */
export async function paintFindings(text: string): Promise<string> {
  const {Chalk} = await import('chalk')
  const chalk = new Chalk({level: 1})
  return text.replaceAll(/^(?:problem|unknown|warning|notice)(?= \[)/gm, (label) =>
    chalk[COLORS[label as keyof typeof COLORS]](label),
  )
}
