import {ok, type ResultAsync} from 'neverthrow'
import type {Place} from '../../../domain/entry/kind.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {CLUSTER_FIREWALL} from '../../../domain/resource/firewall/format.js'
import type {Prose} from '../../../domain/text/advice.js'
import {Service} from '../../service.js'
import {Readers} from '../read.js'
import {brokenReferences} from './references.js'

/** Applies the check that `apply` makes to the deletion of a single alias, IP set or security group. */
export class FirewallDeletionService extends Service {
  /**
   * Fails with `refused` while a visible rule or IP set uses the item, unless `force` is true. Passes on the failures of
   * API requests.
   * @param key of the item, e.g. `alias:office`
   * @returns warnings
   */
  check({values: {vmid}}: Place, key: string, force: boolean): ResultAsync<Prose[], Failure> {
    const id = vmid === undefined ? CLUSTER_FIREWALL : `guest/${String(vmid)}`
    const change = {kind: 'firewall', id, action: 'update', keys: [key], settings: {}} as const
    return this.steps(async function* () {
      const reader = yield* this.pve.service(Readers).open()
      const {refusals = [], warnings = []} = yield* brokenReferences(change, {changes: [change], reader})
      const uses = refusals.map(({failure}) => failure.message)
      if (uses.length === 0 || force) return ok([...uses, ...warnings])
      return fail('refused', uses.join('; '), {
        hint: 'Proxmox VE silently skips rules that refer to a deleted name. Change or remove them first, or add --force',
      })
    })
  }
}
