import type {Failure} from '../failure.js'

/**
 * True if the guest agent responded but cannot run a shell: guest-exec is disabled on Rocky Linux, and Windows and
 * Talos have no `sh`.
 */
export function isShellRefused({details, message}: Failure): boolean {
  const reasons: readonly unknown[] = ['agent-command-disabled', 'no-such-program', 'program-not-executable']
  return reasons.includes(details?.['reason']) || /Failed to execute (?:child process|helper program)/.test(message)
}
