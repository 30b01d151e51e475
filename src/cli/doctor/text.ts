import type {CheckedDiagnosis} from '../../domain/doctor/finding.js'
import {SEVERITIES} from '../../domain/finding.js'
import {homelab, joinProse, prose, type Prose} from '../../domain/text/advice.js'
import {counted, oneLine, shortList} from '../../domain/text/lines.js'
import {findingLines} from '../output/findings.js'
import {singleLine} from '../output/wrap.js'

const MAX_NAMES = 3

/**
 * Prints each problem with its evidence, followed by the command that fixes it.
 * @param isTerminal puts the message below a heading that rarely wraps; in a pipe they share a line, for `grep`
 */
export function findingsText(findings: readonly CheckedDiagnosis[], maxPerCheck: number, isTerminal = false): Prose {
  if (findings.length === 0) return 'no problems found'

  const counts = new Map<string, number>()
  const fixes = new Set<string>()
  const blocks: Prose[] = []
  for (const {check, code, evidence, fix, message, severity, subject} of merged(findings)) {
    const count = (counts.get(check) ?? 0) + 1
    counts.set(check, count)
    if (count > maxPerCheck) continue

    // One command can fix several problems, so it is printed only once.
    const isNew = fix !== undefined && !fixes.has(String(fix))
    if (isNew) fixes.add(String(fix))

    const heading = isTerminal ? shortened(subject) : `${shortened(subject)}: ${message}`
    const explanation = evidence ? prose`${message}: ${evidence}` : message
    const lines = findingLines({
      severity,
      code,
      message: oneLine(heading),
      advice: singleLine(isTerminal ? explanation : (evidence ?? '')),
      ...(isNew && {fix: isTerminal ? prose`To fix it: ${fix}` : fix}),
    })
    blocks.push(joinProse(lines, '\n'))
  }

  const hidden = [...counts].flatMap(([check, count]) =>
    count > maxPerCheck ? [prose`${count - maxPerCheck} more: ${homelab`doctor --check ${check}`}`] : [],
  )
  const summary = SEVERITIES.flatMap((severity) => {
    const count = findings.filter((finding) => finding.severity === severity).length
    return count === 0 ? [] : [counted(count, severity)]
  })
  const incomplete = findings.some(({unchecked}) => unchecked) ? '; not everything could be checked' : ''
  return joinProse([...blocks, ...hidden, summary.join(', ') + incomplete], '\n\n')
}

/** Combines findings without a fix that have the same text, e.g. checks that lack a privilege. */
function merged(findings: readonly CheckedDiagnosis[]): CheckedDiagnosis[] {
  return findings.flatMap((finding) => {
    const same = findings.filter(
      ({code, fix, message, severity}) =>
        fix === undefined && code === finding.code && severity === finding.severity && message === finding.message,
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
