import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {Pve} from '../../repositories/pve.js'
import {Inventory} from '../lookup/inventory.js'

/**
 * Call this before a stop that is meant to be temporary: a node without quorum stops guests, but does not start them.
 * Fails with `no-quorum`. Passes if the login may not read the quorum, which needs Sys.Audit on `/`.
 */
export async function checkCanRestart(pve: Pve, guest: Guest): Promise<Result<void, Failure>> {
  const {node, vmid} = guest
  const status = await pve.repository(Inventory).status()
  if (status.isErr() && status.error.kind === 'permission') return ok()

  return status.andThen(({cluster, members}) => {
    // A node that has lost only its cluster link still answers API requests.
    const isCutOff = members.some((member) => member.node === node && !member.online)
    if (cluster === undefined || (cluster.quorate && !isCutOff)) return ok()
    return fail(
      'no-quorum',
      `${guestLabel(guest)} was not stopped: ${node} has no quorum, so it could not start again`,
      {
        hint: prose`See: ${homelab`proxmox cluster status`}`,
        details: {vmid, node},
      },
    )
  })
}
