import {UNKNOWN_CODES} from '../../domain/audit/codes.js'
import type {AuditReport, GuestAudit} from '../../domain/audit/report.js'
import type {LastTest} from '../../domain/audit/test-results.js'
import {defined} from '../../domain/defined.js'
import {joinProse, mapText} from '../../domain/text/advice.js'
import {counted} from '../../domain/text/lines.js'
import {withCreatedAt, type WithCreatedAt} from '../../domain/time/output.js'
import type {Column} from '../output/columns.js'
import {findingLines, paintFindings} from '../output/findings.js'
import type {View} from '../output/format.js'
import {asList, asTime, asUptime} from '../output/human.js'
import {printable} from '../output/text-width.js'

interface GuestRow extends Omit<GuestAudit, 'lastTest' | 'newest'> {
  readonly newest?: WithCreatedAt<GuestAudit['newest']>
  readonly lastTest?: Omit<LastTest, 'backup'> & {readonly backup: WithCreatedAt<LastTest['backup']>}
}

export interface AuditOutput extends Omit<AuditReport, 'guests'> {
  readonly guests: readonly GuestRow[]
}

const COLUMNS: readonly Column<GuestRow>[] = [
  {key: 'vmid', header: 'VMID', align: 'right'},
  {key: 'name'},
  {key: 'type', default: false},
  {key: 'node', default: false},
  {key: 'state', format: (state, {exempt}) => (state === 'ok' ? (exempt ?? state) : String(state))},
  {key: 'ageSeconds', header: 'AGE', format: asUptime, align: 'right'},
  {key: 'newest.storage', header: 'STORAGE'},
  {key: 'jobs', format: asList},
  {
    key: 'lastTest.result',
    header: 'TEST',
    format: (result, {lastTest}) => `${String(result)} ${asUptime(lastTest?.ageSeconds)} ago`,
  },
  {key: 'codes', header: 'FINDINGS', format: asList},
  {key: 'exempt', default: false},
  {key: 'newest.createdAt', header: 'NEWEST', format: asTime, default: false},
  {key: 'newest.volume', header: 'VOLUME', default: false},
]

/** Returns the JSON document of an audit, with `createdAt` for each backup. */
export function auditOutput(report: AuditReport): AuditOutput {
  return {...report, guests: report.guests.map((guest) => guestRow(guest))}
}

function guestRow(guest: GuestAudit): GuestRow {
  const {lastTest, newest} = guest
  return defined({
    ...guest,
    newest: newest && withCreatedAt(newest),
    lastTest: lastTest && {...lastTest, backup: withCreatedAt(lastTest.backup)},
  })
}

/** A headline, one row per guest, then the findings and the skipped checks. */
export function auditView(report: AuditReport): View<GuestRow> {
  const {findings, guests, skipped} = auditOutput(report)
  const blocks = findings.map((finding) =>
    findingLines(UNKNOWN_CODES.has(finding.code) ? {...finding, severity: 'unknown'} : finding),
  )
  if (skipped.length > 0) blocks.push(['Not checked:', ...skipped.map(({check, reason}) => `  ${check}: ${reason}`)])
  if (findings.length > 0) blocks.push(['If a finding is intended, silence it with --ignore CODE[:GUEST].'])

  // Each line is cleaned separately, so that a line break from the server cannot start a fake fix.
  const footer = joinProse(
    blocks.map((lines) =>
      joinProse(
        lines.map((line) => mapText(line, printable)),
        '\n',
      ),
    ),
    '\n\n',
  )
  return {rows: guests, columns: COLUMNS, headline: headlineOf(report), footer, paint: paintFindings}
}

function headlineOf({findings, guests, ignored, skipped}: AuditReport): string {
  const count = (state: GuestAudit['state']) => guests.filter((guest) => guest.state === state).length
  const exempt = guests.filter((guest) => guest.state === 'ok' && guest.exempt !== undefined).length
  const warnings = findings.filter(({code, severity}) => severity === 'warning' && !UNKNOWN_CODES.has(code)).length
  const all = counted(guests.length, 'guest')
  const sentences: string[] = []
  if (count('problem') > 0) sentences.push(`${count('problem')} of ${all} would lose data.`)
  if (count('unknown') > 0) sentences.push(`${count('unknown')} of ${all} could not be checked.`)
  if (sentences.length === 0) {
    sentences.push(`No problems found in the backups of ${counted(guests.length - exempt, 'guest')}.`)
  }

  if (warnings > 0) sentences.push(`${counted(warnings, 'warning')}.`)
  if (ignored.length > 0) sentences.push(`${counted(ignored.length, 'finding')} ignored.`)
  if (skipped.length > 0) sentences.push('Some checks were skipped.')
  return sentences.join(' ')
}
