import {runOn} from './advice.js'

const NORMALIZED = /^(?:[0-9A-F]{2}:){31}[0-9A-F]{2}$/

/**
 * Prints the fingerprint on a node. It asks the server, because the file in use depends on the node: pveproxy-ssl.pem
 * for an ACME or uploaded certificate, and pve-ssl.pem otherwise.
 */
export const FINGERPRINT_COMMAND = runOn(
  'node',
)`openssl s_client -connect localhost:8006 </dev/null 2>/dev/null | openssl x509 -noout -fingerprint -sha256`

/** Normalizes to `AA:BB:…`; undefined if it is not a SHA-256 fingerprint. */
export function normalizeFingerprint(text: string): string | undefined {
  // Every request compares several fingerprints, which are usually normalized already.
  if (NORMALIZED.test(text)) return text

  const hex = text
    .trim()
    .replace(/^sha-?256[:=\s]\s*/i, '')
    .replaceAll(/[\s:-]/g, '')
  if (!/^[0-9a-f]{64}$/i.test(hex)) return undefined
  return hex.toUpperCase().match(/../g)!.join(':')
}

/** Normalizes to `https://host:port`; undefined for anything else. */
export function normalizeEndpoint(text: string): string | undefined {
  // Other tools, such as Terraform and Packer, take the address with the path of the API.
  const trimmed = text.trim().replace(/\/api2\/json\/?$/, '')
  const address = /^[a-z][a-z0-9+.-]*:\/\//i.test(trimmed) ? trimmed : `https://${trimmed}`
  if (!URL.canParse(address)) return undefined

  const url = new URL(address)
  if (url.protocol !== 'https:' || url.hostname === '' || url.username !== '' || url.password !== '') return undefined
  if (url.pathname !== '/' || url.search !== '' || url.hash !== '') return undefined

  // URL omits the default port 443.
  const port = url.port || (/:443\/?$/.test(trimmed) ? '443' : '8006')
  return `https://${url.hostname}:${port}`
}
