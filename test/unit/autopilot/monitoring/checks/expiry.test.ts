import {X509Certificate} from 'node:crypto'
import {rootCertificates, type TLSSocket} from 'node:tls'
import {expect} from 'chai'
import {chainWarning, expiryWarning} from '../../../../../src/autopilot/monitoring/checks/expiry.js'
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

  describe('with a chain', () => {
    // Any certificates will do as keys. Only the trusted one is asked for its real dates.
    const [root, middle, oldRoot] = rootCertificates
      .map((pem) => new X509Certificate(pem))
      .filter(({validTo}) => Date.parse(validTo) > now + 1000 * DAY_MS)
    const link = (left: number, key: X509Certificate | undefined, issuerCertificate?: object) => ({
      valid_from: date(-1000),
      valid_to: date(left),
      raw: key?.raw,
      issuerCertificate,
    })
    function warning(issuers: object, authorized = true): string | undefined {
      const socket = {authorized, getPeerCertificate: () => link(300, undefined, issuers)} as unknown as TLSSocket
      return chainWarning(socket, () => root!.toString(), undefined, now)
    }

    it('warns about an issuer that ends first, if the chain was verified', () => {
      const issuers = link(1, middle, link(3000, root))
      expect(warning(issuers)).to.equal('has a certificate that expires in 1 days: that of its issuer')
      expect(warning(issuers, false)).to.equal(undefined)
    })

    it('ignores a cross-signed copy of a trusted root, and its issuer', () => {
      expect(warning(link(900, middle, link(1, root, link(-5, oldRoot))))).to.equal(undefined)
    })
  })
})
