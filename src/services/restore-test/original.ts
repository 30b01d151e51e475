import type {Guest, GuestRef} from '../../domain/guest.js'
import {parseFailedUnits} from '../../domain/restore-test/units.js'
import {FAILED_UNITS_IF_SYSTEMD, nodeCommand} from '../../domain/shell/node-commands.js'
import type {Pve} from '../../repositories/pve.js'
import {within} from '../operation/within.js'
import {AgentService} from '../shell/agent.js'
import {onNode, PROBE_MS, runScript, type TestAccess} from './scripts.js'

/** The guest whose backup is tested. */
export interface Original {
  /** Undefined for a container, and for a VM that is stopped or may not be asked. */
  readonly agentAnswers: boolean | undefined
  /** Returns undefined if the guest cannot be asked. */
  failedUnits(): Promise<string[] | undefined>
}

/**
 * Asks the original of a test guest. Changes nothing in it.
 * @param node undefined for a deleted guest
 */
export async function askOriginal(
  pve: Pve,
  access: TestAccess,
  original: GuestRef,
  node: string | undefined,
): Promise<Original> {
  if (node === undefined) return {agentAnswers: undefined, failedUnits: async () => undefined}
  const guest: Guest = {...original, node, status: 'running', template: false, tags: []}
  const isVm = guest.type === 'qemu'
  const ping = isVm ? await pve.service(AgentService).ping(guest) : undefined
  return {
    agentAnswers: ping?.match(
      () => true,
      ({details}) => (details?.['reason'] === 'agent-not-answering' ? false : undefined),
    ),
    async failedUnits() {
      // The console of a real container asks for a login, or somebody may be working in it. So only SSH can ask it.
      const listed = isVm
        ? await runScript(pve, access, guest, FAILED_UNITS_IF_SYSTEMD, PROBE_MS)
        : await within(onNode(access, guest.node, nodeCommand('listFailedUnits', guest.vmid)), PROBE_MS)
      return listed.map((output) => parseFailedUnits(output)).unwrapOr(undefined)
    },
  }
}
