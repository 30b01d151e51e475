import {homelab, prose} from '../text/advice.js'
import {formatTimeWithZone} from '../time/format.js'
import {type Diagnosis} from './finding.js'

const WARNING_MS = 14 * 24 * 3600 * 1000

/**
 * Warns during the last 14 days of an API token.
 * @param expiresAt ISO 8601; undefined if the token has no known expiry
 */
export function tokenFindings(tokenId: string, expiresAt: string | undefined, nowMs: number): Diagnosis[] {
  if (expiresAt === undefined || Date.parse(expiresAt) - nowMs > WARNING_MS) return []
  return [
    {
      code: 'token-expiring',
      severity: 'warning',
      subject: tokenId,
      message: `API token expires on ${formatTimeWithZone(expiresAt)}`,
      evidence: prose`Replace the token, or extend it: ${homelab`proxmox token set ${tokenId} --expires-at DATE`}`,
    },
  ]
}
