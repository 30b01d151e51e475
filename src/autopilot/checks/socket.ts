import type {LookupFunction} from 'node:net'
import {dictionary} from '../../domain/dictionary.js'
import {publicLookup} from '../programs/lookup.js'
import {isPublic} from '../settings/health-check.js'

/** Readable texts for the error codes of sockets. */
const WORDS = dictionary<string>({
  CERT_HAS_EXPIRED: 'has an expired certificate',
  CERT_NOT_YET_VALID: 'has a certificate that is not valid yet; is the clock of this computer right?',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'has a self-signed certificate; to accept it: verify_ssl: false',
  ECONNREFUSED: 'refuses connections',
  ECONNRESET: 'closed the connection',
  EHOSTUNREACH: 'cannot be reached',
  ENETUNREACH: 'cannot be reached',
  ENODATA: 'has no address',
  ENOTFOUND: 'has an unknown name',
  ESERVFAIL: 'has a name that cannot be looked up now',
  ETIMEOUT: 'has a name that cannot be looked up now',
  ERR_TLS_CERT_ALTNAME_INVALID: 'has a certificate for another name',
  SELF_SIGNED_CERT_IN_CHAIN: 'has a certificate of an unknown authority; to accept it: verify_ssl: false',
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: 'has a certificate of an unknown authority; to accept it: verify_ssl: false',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'has a certificate of an unknown authority; to accept it: verify_ssl: false',
})

/** Returns how to resolve the name of a host, as an option of sockets. */
export async function lookupOf(host: string, signal: AbortSignal): Promise<{readonly lookup?: LookupFunction}> {
  return isPublic(host) ? {lookup: await publicLookup(signal)} : {}
}

/** Returns a readable text for the error of a socket. */
export function words(error: NodeJS.ErrnoException): string {
  return WORDS[error.code ?? ''] ?? `fails (${error.code ?? error.message})`
}
