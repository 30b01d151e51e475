/** A certificate and its key in PEM, and the fingerprint for clients. */
export interface Certificate {
  readonly key: string
  readonly cert: string
  /** SHA-256 fingerprint of the certificate, as `AA:BB:…`. */
  readonly fingerprint: string
}

interface CertificateRequest {
  /** Distinguished name of the subject, e.g. `CN=pve1, O=Lab`. */
  readonly subject: string
  /** Host names and IP addresses. A certificate authority has none. */
  readonly hosts: readonly string[]
  /** Milliseconds since the epoch. */
  readonly now: number
  readonly days: number
}

const DAY_MS = 86_400_000
const IP = /^[\d.]+$|:/

/** Creates a self-signed server certificate with a new P-256 key. */
export async function selfSignedCertificate({days, hosts, now, subject}: CertificateRequest): Promise<Certificate> {
  await import('reflect-metadata')
  const x509 = await import('@peculiar/x509')
  const {webcrypto, X509Certificate} = await import('node:crypto')
  // TypeScript does not know that Node's Web Crypto API has the same type as the DOM's.
  x509.cryptoProvider.set(webcrypto as never)
  const algorithm = {name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256'}
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])
  const names = hosts.map((value) => ({type: IP.test(value) ? ('ip' as const) : ('dns' as const), value}))
  // RFC 5280, section 4.2.1.6, forbids an empty list, and current versions of Node throw when they read one.
  const alternativeNames = names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: Buffer.from(webcrypto.getRandomValues(new Uint8Array(8)))
      .toString('hex')
      .replace(/^./, '1'),
    name: subject,
    notBefore: new Date(now - DAY_MS),
    notAfter: new Date(now + days * DAY_MS),
    signingAlgorithm: algorithm,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(false),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      ...alternativeNames,
    ],
  })
  const cert = certificate.toString('pem')
  const pkcs8 = Buffer.from(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey)).toString('base64')
  const key = `-----BEGIN PRIVATE KEY-----\n${pkcs8.replaceAll(/.{64}/g, '$&\n')}\n-----END PRIVATE KEY-----\n`
  return {key, cert, fingerprint: new X509Certificate(cert).fingerprint256}
}
