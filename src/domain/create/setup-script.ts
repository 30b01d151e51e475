import type {GuestOnNode} from '../guest.js'
import {readOrigin} from '../guest/origin.js'
import type {WaitCondition} from '../guest/wait-condition.js'
import {SCRIPT_ENVIRONMENT} from '../shell/container-environment.js'
import {namedScript} from '../shell/script-name.js'
import {shellScript} from '../shell/script.js'
import {homelab, prose, type Prose} from '../text/advice.js'
import runUserData from './run-user-data.sh'

/** The script's stdout and stderr, in the container. */
export const SCRIPT_LOG = '/var/log/homelab-user-data.log'
/** Exists in the container when the script has ended, and contains `EXIT_CODE RUN_ID`. */
export const SCRIPT_EXIT_FILE = '/var/log/homelab-user-data.exit'

const RUN_FROM_STDIN = namedScript(
  'run-user-data',
  shellScript([`export ${SCRIPT_ENVIRONMENT.join(' ')}`, runUserData], {SCRIPT_EXIT_FILE, SCRIPT_LOG}),
)

/**
 * The command for a container that reads a script from stdin, and runs it only if all of its bytes have arrived. It
 * prints the script's output as it appears, possibly without its end.
 */
export function setupCommand(scriptBytes: number, runId: string): string[] {
  return ['/bin/sh', '-c', RUN_FROM_STDIN, 'sh', String(scriptBytes), runId]
}

/** Tells a container's own exit code from one that it has inherited from its template. */
export function scriptRunId({vmid}: GuestOnNode, notes: unknown): string {
  return `${vmid}-${readOrigin(notes, vmid)?.createdMs ?? 0}`
}

/** Parses `SCRIPT_EXIT_FILE`. Undefined if this run has recorded no exit code. */
export function recordedExitCode(content: string, runId: string): number | undefined {
  const [, exitCode, id] = /^(\d+) (\S+)\n$/.exec(content) ?? []
  return id === runId ? Number(exitCode) : undefined
}

/** Tells the user how to read the script's log. */
export function scriptLogHint({vmid}: GuestOnNode): Prose {
  return prose`See the script's log: ${homelab`proxmox lxc exec ${vmid} -- cat ${SCRIPT_LOG}`}`
}

/** The address that shows that a container's network is up, preferably IPv4. Empty if no NIC is configured to get one. */
export function networkConditions(config: Readonly<Record<string, unknown>>): WaitCondition[] {
  const nics = Object.entries(config)
    .filter(([key]) => /^net\d+$/.test(key))
    .map(([, value]) => String(value))
    .filter((nic) => !nic.includes('link_down=1'))
  if (nics.some((nic) => /\bip=(?!manual)/.test(nic))) return [{kind: 'ip4', text: 'ip4'}]
  if (nics.some((nic) => /\bip6=(?!manual)/.test(nic))) return [{kind: 'ip6', text: 'ip6'}]
  return []
}
