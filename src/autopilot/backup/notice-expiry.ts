import {homelab, prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import type {FindingDraft} from '../core/state/catalog-records.js'
import {StoredValue} from '../core/state/stored-value.js'
import {noticeExpiry} from './catalog/findings.js'
import {SAME_DAY_MS} from './changes/day-references.js'
import {acknowledge, reportFindings} from './findings.js'

/** The times of a service's latest backups on different days, oldest first, in ms since 1970. */
const BACKUP_DAYS = new StoredValue<readonly number[]>('backup-days')
/** A wrong clock is noticed or corrected within a day or two, however many backups it dates meanwhile. */
const CONFIRMING_DAYS = 3

/**
 * Closes a service's notices that are older than 90 days, once backups on three different days agree that they are.
 * A warning names the released backups until the next backup. Call it before each backup.
 * @param lastBackupAt in ms since 1970
 */
export function expireNotices(autopilot: Autopilot, service: string, lastBackupAt: number): void {
  const {catalog, state, timing} = autopilot
  const days = (BACKUP_DAYS.get(state, service) ?? []).filter((time) => time <= timing.now())
  if (lastBackupAt - (days.at(-1) ?? 0) >= SAME_DAY_MS) days.push(lastBackupAt)

  const latest = days.slice(-CONFIRMING_DAYS)
  BACKUP_DAYS.set(state, service, latest)
  const confirmedAt = latest.length === CONFIRMING_DAYS ? latest[0]! : 0
  const expired = catalog.openFindings(service).filter((finding) => (noticeExpiry(finding) ?? Infinity) <= confirmedAt)
  for (const finding of expired) acknowledge(autopilot, finding, 'the notice has expired')

  const [first, ...more] = expired.filter(({holds = []}) => holds.length > 0)
  const others = more.length === 0 ? '' : ` (and ${more.length} more)`
  const draft: FindingDraft | undefined = first && {
    code: 'hold-expired',
    subject: first.id,
    severity: 'warning',
    message: `notice ${first.id} has expired after 90 days, so its backup is no longer held${others}: ${first.message}`,
    advice: prose`To see which backups are left: ${homelab`autopilot backup list ${service}`}`,
  }
  reportFindings(autopilot, {service, codes: ['hold-expired']}, draft === undefined ? [] : [draft])
}
