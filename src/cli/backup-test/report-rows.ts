/** Decides what the report says about each guest. */

import type {AuditCode} from '../../domain/audit/codes.js'
import type {GuestAudit} from '../../domain/audit/report.js'
import {guestNameOrId, type GuestRef} from '../../domain/guest.js'
import {NO_BACKUP, type BackupTest} from '../../domain/restore-test/result.js'
import {counted} from '../../domain/text/lines.js'

/** The states of a guest, worst first, with the dashboard's names for their colors. */
export const TONES = {
  failed: 'bad',
  'no backup': 'bad',
  'backup problem': 'bad',
  unconfirmed: 'warn',
  'data left out': 'warn',
  'not checked': 'warn',
  new: 'warn',
  skipped: 'idle',
  'not tested': 'idle',
  booted: 'good',
  excluded: 'idle',
} as const

export type RowState = keyof typeof TONES
export const WORST_FIRST = Object.keys(TONES) as readonly RowState[]

const LEFT_OUT: ReadonlySet<AuditCode> = new Set(['disk-excluded', 'disk-not-in-backup', 'host-data', 'path-excluded'])

/** One test, or a guest without a test. */
export interface ReportRow {
  readonly guest: GuestRef
  readonly state: RowState
  /** The reason for the state. May come from a hostile guest. */
  readonly detail: string
  readonly test: BackupTest | undefined
  /** The time of the tested backup, or else of the newest one; ISO 8601 UTC. */
  readonly backupTime: string | undefined
}

/** Returns a row for each test and for each guest without one, worst first. */
export function reportRows(tests: readonly BackupTest[], guests: readonly GuestAudit[]): ReportRow[] {
  const rowOf = (guest: GuestRef, test: BackupTest | undefined): ReportRow => {
    const audit = guests.find((audited) => isSame(audited, guest))
    const [state, detail] = judge(test, audit)
    return {guest: audit ?? guest, state, detail, test, backupTime: (test?.backup ?? audit?.newest)?.time}
  }

  const untested = guests.filter((guest) => !tests.some((test) => isSame(test, guest)))
  const rows = [...tests.map((test) => rowOf(test, test)), ...untested.map((guest) => rowOf(guest, undefined))]
  return rows.sort((a, b) => WORST_FIRST.indexOf(a.state) - WORST_FIRST.indexOf(b.state) || a.guest.vmid - b.guest.vmid)
}

/** Counts the guests whose tests all booted. Guests that need no backup do not count. */
export function headlineOf(rows: readonly ReportRow[]): string {
  const relevant = rows.filter(({state}) => state !== 'excluded')
  if (!relevant.some(({test}) => test !== undefined)) return 'No backups were tested'

  const count = (some: readonly ReportRow[]) => new Set(some.map(({guest}) => guest.vmid)).size
  const total = count(relevant)
  const booted = total - count(relevant.filter(({test}) => test?.result !== 'booted'))
  if (total === 1) {
    const {guest, test} = relevant[0]!
    if (booted === 1) return `${guestNameOrId(guest)} booted from backup`
    return `The backup of ${guestNameOrId(guest)} ${test?.result === 'failed' ? 'failed its test' : 'is not confirmed'}`
  }

  if (booted < total) return `${booted} of ${counted(total, 'guest')} booted from backup`
  return `${total === 2 ? 'Both' : `All ${total}`} guests booted from backup`
}

function isSame(a: GuestRef, b: GuestRef): boolean {
  return a.vmid === b.vmid && a.type === b.type
}

/** The audit knows the present and the user's ignore rules, so it overrules an earlier test that went well. */
function judge(test: BackupTest | undefined, audit: GuestAudit | undefined): [RowState, string] {
  if (test?.result === 'failed') return ['failed', test.reason]
  if (audit?.exempt !== undefined && test?.backup === undefined) return ['excluded', 'no job is meant to back it up']

  const findings = `the audit reports ${audit?.codes.join(', ')}`
  if (audit?.state === 'unknown') return ['not checked', findings]
  if (audit === undefined ? test?.reason === NO_BACKUP : audit.newest === undefined) {
    if (audit?.ageSeconds !== undefined) return ['not checked', 'its backup storage is disabled between runs']

    const isNew = audit?.state === 'warning' && audit.codes.includes('first-backup-pending')
    return isNew ? ['new', 'waits for its first backup'] : ['no backup', 'there is nothing to restore']
  }

  if (audit?.state === 'problem') return ['backup problem', findings]
  if (test?.result === 'unconfirmed') return ['unconfirmed', test.reason]

  const leftOut = test?.leftOut ?? []
  const isJudged = audit !== undefined && audit.exempt === undefined
  if (isJudged ? audit.codes.some((code) => LEFT_OUT.has(code)) : leftOut.length > 0) {
    const missing = leftOut.length > 0 ? `the backup lacks ${leftOut.join(', ')}` : findings
    return ['data left out', test?.result === 'booted' ? `booted, but ${missing}` : missing]
  }

  return test === undefined ? ['not tested', ''] : [test.result, [test.reason, ...test.warnings.map(String)].join('; ')]
}
