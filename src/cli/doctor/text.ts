import type {CheckedDiagnosis} from '../../domain/doctor/finding.js'
import {SEVERITIES} from '../../domain/finding.js'
import {oneLine, shortList} from '../../domain/text/lines.js'
import {textWidth, truncate} from '../output/text-width.js'

/** What `doctor` calls the severities, in its text and its JSON. */
export const LABELS = {problem: 'error', warning: 'warning', notice: 'info'} as const
const COLORS = {error: 'red', warning: 'yellow', info: 'blue'} as const
const INDENT = ' '.repeat(9)
const MAX_NAMES = 3

interface FindingsView {
  /** Maximum number of findings to print for each check. */
  readonly most: number
  /** Width of the terminal. Commands are never shortened. */
  readonly width: number | undefined
}

/** Prints each problem with its evidence, followed by the command that fixes it. */
export function findingsText(findings: readonly CheckedDiagnosis[], {most, width = Infinity}: FindingsView): string {
  if (findings.length === 0) return 'no problems found'
  const counts = new Map<string, number>()
  const fixes = new Set<string>()
  const lines = merged(findings).flatMap(({check, evidence, fix, message, severity, subject}) => {
    const count = (counts.get(check) ?? 0) + 1
    counts.set(check, count)
    if (count > most) return []
    const line = oneLine(`${LABELS[severity].padEnd(INDENT.length)}${shortened(subject)}: ${message}`)
    const why = oneLine(evidence ?? '')
    const whole = why === '' ? line : `${line} (${why})`
    // One command can fix several problems, so it is printed only once.
    const isNew = fix !== undefined && !fixes.has(fix)
    if (isNew) fixes.add(fix)
    return [
      ...(textWidth(whole) <= width ? [whole] : [line, `${INDENT}${why}`].map((part) => truncate(part, width))),
      ...(isNew ? [`${INDENT}${fix}`] : []),
    ]
  })
  const hidden = [...counts].flatMap(([check, count]) =>
    count > most ? [`${INDENT}${count - most} more: homelab doctor --check ${check}`] : [],
  )
  const summary = SEVERITIES.flatMap((severity) => {
    const count = findings.filter((finding) => finding.severity === severity).length
    return count === 0 ? [] : [`${count} ${LABELS[severity]}${count === 1 || severity === 'notice' ? '' : 's'}`]
  })
  const incomplete = findings.some(({unchecked}) => unchecked) ? '; not everything could be checked' : ''
  return [...lines, ...hidden, '', summary.join(', ') + incomplete].join('\n')
}

export async function paintSeverities(text: string): Promise<string> {
  const {Chalk} = await import('chalk')
  const chalk = new Chalk({level: 1})
  return text.replaceAll(/^(?:error|warning|info)(?= )/gm, (label) =>
    chalk[COLORS[label as keyof typeof COLORS]](label),
  )
}

/** Combines findings without a fix that have the same text, e.g. checks that lack a privilege. */
function merged(findings: readonly CheckedDiagnosis[]): CheckedDiagnosis[] {
  return findings.flatMap((finding) => {
    const same = findings.filter(
      ({fix, message, severity}) => fix === undefined && severity === finding.severity && message === finding.message,
    )
    if (finding.fix !== undefined) return [finding]
    return same[0] === finding ? [{...finding, subject: same.map(({subject}) => subject).join(', ')}] : []
  })
}

/** Shortens a list of names, e.g. `db, git, ci and 4 more`. */
function shortened(subject: string): string {
  const names = subject.split(', ')
  return names.length <= MAX_NAMES + 1 ? subject : shortList(names, MAX_NAMES)
}
