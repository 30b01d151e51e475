import {errorOutput, type Failure} from '../../../domain/failure.js'

/** True if a test VM has not started because of its host, and not because of its backup. */
export function isHostFault(failed: Failure): boolean {
  const output = errorOutput(failed)
  return /cannot allocate memory|out of memory|permission denied|\bkvm\b.*(?:not|fail)|secret not found/i.test(output)
}

/** Returns the error in the output of `virsh qemu-agent-command`, and whether the agent forbids the command. */
export function agentError(output: string): {readonly text: string; readonly isDisabled: boolean} {
  const text = /error: (.*)/.exec(output)?.[1] ?? 'the guest agent does not answer'
  return {text, isDisabled: /has been disabled|is not allowed|has not been found/.test(text)}
}
