import {hasReason, type Failure} from '../failure.js'

/**
 * True if the guest agent responded but cannot run a shell: guest-exec is disabled on Rocky Linux, and Windows and
 * Talos have no `sh`.
 */
export function isShellRefused(failed: Failure): boolean {
  return (
    hasReason(failed, ['agent-command-disabled', 'no-such-program', 'program-not-executable']) ||
    /Failed to execute (?:child process|helper program)/.test(failed.message)
  )
}
