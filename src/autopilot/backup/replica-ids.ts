/** The ID of a replica names its backup, also after that replica is gone. Alerts and links outlive a disk. */

import type {Autopilot} from '../core/autopilot.js'
import {storedName, type ServiceSettings} from '../core/settings/settings.js'
import {copyTargets, type BackupTarget} from '../core/settings/target.js'
import type {Receipt} from '../core/state/catalog-records.js'
import {StoredValue} from '../core/state/stored-value.js'
import {matchesId} from './catalog/selection.js'

type ReplicaId = Pick<Receipt, 'id' | 'run'>

/** The replicas that the catalog has forgotten, while their backup has another one. By the service's stored name. */
const FORMER = new StoredValue<readonly ReplicaId[]>('former-replicas')

/** Returns the run of the backup that a complete or shortened ID names. Undefined if it names none, or several. */
export function runOfId({catalog, state}: Autopilot, service: ServiceSettings, typed: string): string | undefined {
  const all = [...catalog.replicaIds(service.name), ...(FORMER.get(state, storedName(service)) ?? [])]
  const runs = new Set(all.filter(({id}) => matchesId(id, typed)).map(({run}) => run))
  return runs.size === 1 ? [...runs][0] : undefined
}

/** Removes replicas from the catalog, and remembers their IDs for as long as their backups exist elsewhere. */
export function forgetReplicas(
  {catalog, settings, state}: Autopilot,
  target: BackupTarget,
  receipts: readonly ReplicaId[],
): void {
  const {service} = target
  for (const {id} of receipts) catalog.forget(target, id)
  if (receipts.length === 0 || copyTargets(settings, [service]).length === 0) return

  const left = catalog.replicaIds(service.name)
  const [runs, ids] = [new Set(left.map(({run}) => run)), new Set(left.map(({id}) => id))]
  const former = [...(FORMER.get(state, storedName(service)) ?? []), ...receipts.map(({id, run}) => ({id, run}))]
  const needed = former.filter(({id, run}) => runs.has(run) && !ids.has(id))
  FORMER.set(state, storedName(service), needed)
}
