import type {PeerCertificate} from 'node:tls'
import {DAY_MS} from '../../../domain/time/duration.js'

const DEFAULT_DAYS = 14
/** ACME clients renew when a third of the lifetime is left, so a certificate for six days causes no constant warning. */
const LIFETIME_FRACTION = 1 / 5

/**
 * Returns the warning about a certificate that expires soon, without a subject.
 * @param minDays the `certificate_days` of the check
 * @param now ms since 1970
 */
export function expiryWarning(
  {valid_from: from, valid_to: to}: Pick<PeerCertificate, 'valid_from' | 'valid_to'>,
  minDays: number | undefined,
  now: number,
): string | undefined {
  const days = (Date.parse(to) - now) / DAY_MS
  if (days < 0) return 'has an expired certificate'

  const lifetimeDays = (Date.parse(to) - Date.parse(from)) / DAY_MS
  const limit = minDays ?? Math.min(DEFAULT_DAYS, lifetimeDays * LIFETIME_FRACTION)
  return days < limit ? `has a certificate that expires in ${Math.floor(days)} days` : undefined
}
