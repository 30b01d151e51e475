/** Interprets the errors of the script that restricts the autopilot's SSH key on a node. */

/**
 * The exit code and message prefix that mean a node has refused a command. The autopilot's SSH key is restricted to a
 * forced command, which allows only certain requests.
 */
export const GATE_REFUSAL = {exitCode: 126, prefix: 'homelab-gate: '} as const

/** Returns the script's reason if it has refused a command. */
export function gateRefusal(exitCode: number | undefined, stderr: string): string | undefined {
  const start = stderr.indexOf(GATE_REFUSAL.prefix)
  return exitCode === GATE_REFUSAL.exitCode && start !== -1 ? stderr.slice(start) : undefined
}

/**
 * True if a node has the autopilot's SSH key, but lacks the script. This happens if the node was offline during
 * `deploy`: Proxmox VE copies `authorized_keys` to all nodes, but not the script.
 */
export function isGateMissing(stderr: string): boolean {
  return /Can't open perl script ".*\/homelab-gate\//.test(stderr)
}
