import {ok, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {Pve} from '../../repositories/pve.js'
import {Inventory} from '../lookup/inventory.js'

/** Fails with `refused` for a single server, where the maintenance mode is useless. */
export function checkMaintenance(pve: Pve, node: string): ResultAsync<void, Failure> {
  const status = pve.repository(Inventory).status()
  return status.andThen(({members}) =>
    members.length === 1 && members[0]?.node === node
      ? fail('refused', `${node} is the only node: HA cannot move its guests`, {
          hint: prose`Shut them down instead: ${homelab`proxmox vm shutdown --all`}, ${homelab`proxmox lxc shutdown --all`}`,
          details: {node},
        })
      : ok(),
  )
}
