import {expect} from 'chai'
import {expiryWarning} from '../../../../../src/autopilot/monitoring/checks/expiry.js'
import {DAY_MS} from '../../../../../src/domain/time/duration.js'

describe('the warning about a certificate', () => {
  const now = Date.UTC(2026, 5, 1)
  const date = (days: number): string => new Date(now + days * DAY_MS).toUTCString()

  for (const [lifetime, left, minDays, warns] of [
    [90, 13, undefined, true],
    [90, 15, undefined, false],
    [3650, 100, undefined, false],
    [6, 2, undefined, false],
    [6, 1, undefined, true],
    [6, 2, 3, true],
    [90, 29, 30, true],
    [90, 10, 7, false],
  ] as const) {
    it(`${warns ? 'warns' : 'does not warn'} with ${left} of ${lifetime} days left, and certificate_days ${minDays ?? 'unset'}`, () => {
      const warning = expiryWarning({valid_from: date(left - lifetime), valid_to: date(left)}, minDays, now)
      expect(warning).to.equal(warns ? `has a certificate that expires in ${left} days` : undefined)
    })
  }
})
