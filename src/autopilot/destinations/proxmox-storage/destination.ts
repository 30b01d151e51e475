import {ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {guestLabel} from '../../../domain/guest.js'
import {BackupChangeService} from '../../../services/backup/change.js'
import {StorageCheck} from '../../../services/storage/check.js'
import type {Destination} from '../../catalog/destination.js'
import type {Async} from '../../catalog/payload.js'
import {reachableGuest} from '../../hypervisors/proxmox/capture.js'
import type {DestinationKind} from '../kind.js'
import {listBackups} from './listing.js'
import {checkCopyable, listFiles, openBackup, verifyBackup} from './reading.js'
import {vzdumpUpload} from './upload.js'
import {deleteVolume, findVolume, isProxmoxStorage, mayKeepAll, storageOf, type StorageContext} from './volumes.js'

/** A storage of the Proxmox VE cluster, to which vzdump writes the backups of VMs and containers. */
export const proxmoxStorage: DestinationKind = {
  matches: isProxmoxStorage,
  open: (target, autopilot) =>
    new ResultAsync(autopilot.cluster()).map((pve) => destinationOf({...target, autopilot, pve})),
}

function destinationOf(context: StorageContext): Destination {
  return {
    accepts: ['native'],
    distance: 1,
    describe: () => describe(context),
    list: (options) => listBackups(context, options),
    begin: (label, options) => okAsync(vzdumpUpload(context, label, options)),
    get: (receipt, onDamage) => openBackup(context, receipt, onDamage),
    checkCopyable: (accepted, receipt) => checkCopyable(context, accepted, receipt),
    files: (receipt) => listFiles(context, receipt),
    verify: (receipt, depth) => verifyBackup(context, receipt, depth),
    delete: (receipts) =>
      safeTry(async function* () {
        for (const {id} of receipts) yield* deleteVolume(context, id)
        return ok()
      }),
    setProtected: ({id}, isProtected) =>
      safeTry(async function* () {
        const volume = yield* findVolume(context, id)
        if (volume !== undefined) yield* context.pve.service(BackupChangeService).protect(volume, isProtected)
        return ok()
      }),
  }
}

function describe(context: StorageContext): Async<string> {
  const {pve, service} = context
  return safeTry(async function* () {
    const guest = yield* reachableGuest(pve, service)
    const storage = yield* storageOf(context, guest)
    yield* pve.service(StorageCheck).require({node: guest.node, storage, content: 'backup'})
    const description = `storage ${storage} (${guestLabel(guest)} on ${guest.node})`
    if (await mayKeepAll(pve, storage)) return ok(description)
    return ok(`${description}, which deletes old backups itself, because this login has no Datastore.Allocate`)
  })
}
