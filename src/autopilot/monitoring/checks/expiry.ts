import {X509Certificate} from 'node:crypto'
import type {DetailedPeerCertificate, PeerCertificate, TLSSocket} from 'node:tls'
import {DAY_MS} from '../../../domain/time/duration.js'

const DEFAULT_DAYS = 14
/** ACME clients renew when a third of the lifetime is left, so a certificate for six days causes no constant warning. */
const LIFETIME_FRACTION = 1 / 5

type Validity = Pick<PeerCertificate, 'valid_from' | 'valid_to'>

/**
 * Returns the warning about the certificate of a connection, or about an issuer in its verified chain that ends earlier.
 * @param authorities returns the trusted certificates, as PEM
 */
export function chainWarning(
  socket: TLSSocket,
  authorities: () => string,
  minDays: number | undefined,
  now: number,
): string | undefined {
  const own = socket.getPeerCertificate(true)
  const endsSoon = (issuer: Validity): boolean =>
    Date.parse(issuer.valid_to) < Date.parse(own.valid_to) && expiryWarning(issuer, minDays, now) !== undefined
  const issuers = socket.authorized ? issuersOf(own) : []
  // Reading all authorities takes a while, so it is done only to confirm a warning.
  const [first] = (issuers.some(endsSoon) ? upToAuthority(issuers, authorities()) : [])
    .filter(endsSoon)
    .toSorted((a, b) => Date.parse(a.valid_to) - Date.parse(b.valid_to))
  return first === undefined
    ? expiryWarning(own, minDays, now)
    : `${expiryWarning(first, minDays, now)}: that of its issuer`
}

function issuersOf(certificate: DetailedPeerCertificate): DetailedPeerCertificate[] {
  const chain = [certificate]
  // A root is its own issuer.
  for (let next = certificate.issuerCertificate; next?.raw && !chain.includes(next); next = next.issuerCertificate) {
    chain.push(next)
  }

  return chain.slice(1)
}

/** A server may also send a cross-signed root and its issuers. Verification ends at the first key that is trusted. */
function upToAuthority(issuers: readonly DetailedPeerCertificate[], pem: string): Validity[] {
  const trusted = (pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [])
    .map((text) => new X509Certificate(text))
    .toSorted((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo))
  const verified: Validity[] = []
  for (const issuer of issuers) {
    const {publicKey, subject} = new X509Certificate(issuer.raw)
    const root = trusted.find((authority) => authority.subject === subject && authority.publicKey.equals(publicKey))
    if (root !== undefined && root.issuer === subject) {
      return [...verified, {valid_from: root.validFrom, valid_to: root.validTo}]
    }

    verified.push(issuer)
  }

  return verified
}

/**
 * Returns the warning about a certificate that expires soon, without a subject.
 * @param minDays the `certificate_days` of the check
 * @param now ms since 1970
 */
export function expiryWarning(
  {valid_from: from, valid_to: to}: Validity,
  minDays: number | undefined,
  now: number,
): string | undefined {
  const days = (Date.parse(to) - now) / DAY_MS
  if (days < 0) return 'has an expired certificate'

  const lifetimeDays = (Date.parse(to) - Date.parse(from)) / DAY_MS
  const limit = minDays ?? Math.min(DEFAULT_DAYS, lifetimeDays * LIFETIME_FRACTION)
  return days < limit ? `has a certificate that expires in ${Math.floor(days)} days` : undefined
}
