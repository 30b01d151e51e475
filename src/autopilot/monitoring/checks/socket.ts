import type {LookupFunction} from 'node:net'
import {dictionary} from '../../../domain/dictionary.js'
import {publicLookup} from '../../core/programs/lookup.js'
import {checkFailed, noAnswer, type CheckProblem} from '../../core/settings/check-outcome.js'
import {isPublic} from '../../core/settings/health-check.js'

const UNKNOWN_AUTHORITY =
  'has a certificate from an unknown authority. To trust that authority, set ca_file, or add it to the store of the system'

/** Descriptions of socket error codes. The host name is put in front of a description to form a sentence. */
const DESCRIPTIONS = dictionary<string>({
  CERT_HAS_EXPIRED: 'has an expired certificate',
  CERT_NOT_YET_VALID: 'has a certificate that is not valid yet. Check the clock of this machine',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'has a self-signed certificate. To accept it, set verify_ssl: false',
  ECONNREFUSED: 'refuses connections',
  ECONNRESET: 'closed the connection',
  EHOSTUNREACH: 'cannot be reached',
  ENETUNREACH: 'cannot be reached',
  ENODATA: 'has no IP address in DNS',
  ENOTFOUND: 'was not found in DNS',
  ESERVFAIL: 'cannot be resolved, because the DNS server failed',
  ETIMEOUT: 'cannot be resolved, because the DNS query timed out',
  ERR_TLS_CERT_ALTNAME_INVALID: 'has a certificate for a different host name',
  SELF_SIGNED_CERT_IN_CHAIN: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNKNOWN_AUTHORITY,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNKNOWN_AUTHORITY,
})

/** The errors that a machine without a network gets. Its resolver may claim that a name does not exist. */
const NO_ANSWER = new Set([
  'EADDRNOTAVAIL',
  'EAI_AGAIN',
  'EHOSTDOWN',
  'EHOSTUNREACH',
  'ENETDOWN',
  'ENETUNREACH',
  'ENOTFOUND',
  'ETIMEDOUT',
  'ETIMEOUT',
])

/**
 * Returns the socket option that selects the DNS resolver for a host. Public host names use a lookup that can be
 * aborted.
 */
export async function lookupOf(host: string, signal: AbortSignal): Promise<{readonly lookup?: LookupFunction}> {
  return isPublic(host) ? {lookup: await publicLookup(signal)} : {}
}

/** Describes a socket error. The caller puts the host name in front of this text to form a sentence. */
export function describeSocketError(error: NodeJS.ErrnoException): string {
  return DESCRIPTIONS[error.code ?? ''] ?? `fails (${error.code ?? error.message})`
}

/** Returns the outcome of a check whose connection has failed. */
export function socketProblem({code = ''}: NodeJS.ErrnoException, reason: string): CheckProblem {
  if (code === 'ECONNREFUSED') return {...checkFailed(reason), unanswered: 'refused'}
  return NO_ANSWER.has(code) ? noAnswer(reason) : checkFailed(reason)
}
