import type {Severity} from '../../domain/finding.js'
import {mapText, prose, type Prose} from '../../domain/text/advice.js'
import {printable} from './text-width.js'

interface PrintedFinding {
  readonly severity: Severity | 'unknown'
  readonly code: string
  /** Starts with the subject. */
  readonly message: string
  readonly advice?: Prose | undefined
  readonly fix?: Prose | undefined
}

const COLORS = {problem: 'red', unknown: 'yellow', warning: 'yellow', notice: 'blue'} as const

/** Formats a finding of `doctor` or the audit: a line each for the message, the advice and the fix. */
export function findingLines({advice, code, fix, message, severity}: PrintedFinding): Prose[] {
  const lines: Prose[] = [`${severity} [${code}] ${message}`]
  if (advice) lines.push(prose`  ${advice}`)
  if (fix) lines.push(prose`  ${fix}`)
  // A line break from the server must not start a fake fix.
  return lines.map((line) => mapText(line, printable))
}

/** Colours the severities that `findingLines` printed. */
export async function paintFindings(text: string): Promise<string> {
  const {Chalk} = await import('chalk')
  const chalk = new Chalk({level: 1})
  return text.replaceAll(/^(?:problem|unknown|warning|notice)(?= \[)/gm, (label) =>
    chalk[COLORS[label as keyof typeof COLORS]](label),
  )
}
