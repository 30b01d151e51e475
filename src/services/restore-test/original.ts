import type {Guest, GuestRef} from '../../domain/guest.js'
import type {Pve} from '../../repositories/pve.js'
import {AgentService} from '../shell/agent.js'

/**
 * Pings the agent of the guest whose backup is tested, and returns whether it answers. Returns undefined for a
 * container, and for a VM that is stopped or may not be asked.
 * @param node undefined for a deleted guest
 */
export async function pingOriginal(
  pve: Pve,
  original: GuestRef,
  node: string | undefined,
): Promise<boolean | undefined> {
  if (node === undefined || original.type !== 'qemu') return undefined

  const guest: Guest = {...original, node, status: 'running', template: false, tags: []}
  const ping = await pve.service(AgentService).ping(guest)
  if (ping.isOk()) return true
  return ping.error.details?.reason === 'agent-not-answering' ? false : undefined
}
