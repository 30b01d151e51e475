import type {Failure} from '../../domain/failure.js'
import {prose} from '../../domain/text/advice.js'

const ADVICE =
  'macOS may block this terminal: allow it in System Settings > Privacy & Security > Local Network, and restart it'

/**
 * Adds advice to a connection that found no route, on macOS only. Since macOS 15, a program without the Local Network
 * permission gets EHOSTUNREACH for every address in the LAN (Apple's technote TN3179).
 */
export function withLocalNetworkHint(failed: Failure, platform: NodeJS.Platform): Failure {
  if (platform !== 'darwin' || failed.kind !== 'unreachable') return failed

  const {details = {}} = failed
  const attempts = details.endpoints ?? [details]
  if (attempts.every(({reason}) => reason !== 'unreachable')) return failed
  return {...failed, hint: failed.hint === undefined ? ADVICE : prose`${ADVICE}. ${failed.hint}`}
}
