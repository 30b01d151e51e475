import {defined} from '../../../domain/defined.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {uploadStorage} from '../../platforms/proxmox/staging.js'
import type {Bundle} from '../bundle/bundle.js'
import type {ClusterPlan, GuestPlan} from './cluster/types.js'
import {earlierRestore} from './records.js'

interface Context {
  readonly autopilot: Autopilot
  readonly bundle: Bundle
  readonly isRehearsal?: boolean
}

/**
 * Blocks each guest that comes from a copy, if no storage can take its archive. Each archive is deleted after its
 * restore, so their sizes do not add up. Only warns if the restore may find other storages than the plan does: in a
 * rehearsal, or if the recovery first creates one.
 */
export async function checkUploadSpace(
  {autopilot, bundle, isRehearsal = false}: Context,
  cluster: ClusterPlan,
  services: readonly {readonly name: string; readonly backup?: Backup | undefined}[],
): Promise<ClusterPlan> {
  const isUncertain = isRehearsal || cluster.createsBackupStorage
  const warnings = [...cluster.warnings]
  const guests: GuestPlan[] = []
  for (const guest of cluster.guests) {
    const subject = bundle.guests.find(({vmid}) => vmid === guest.vmid)!.service
    const backup = services.find(({name}) => name === subject)?.backup
    // An interrupted restore may have uploaded its archive already.
    const isNew = guest.state === 'restore' && earlierRestore(autopilot.state, subject) === undefined
    const needsUpload = backup?.volume !== undefined && (isNew || isRehearsal)
    const storage = needsUpload ? await uploadStorage(autopilot, backup, guest.node) : undefined
    const reason = storage?.isErr()
      ? {subject, message: storage.error.message, ...defined({hint: storage.error.hint})}
      : undefined
    if (reason !== undefined && isUncertain) warnings.push(reason)

    guests.push(reason === undefined || isUncertain ? guest : {...guest, state: 'blocked', reason})
  }

  return {...cluster, guests, warnings}
}
