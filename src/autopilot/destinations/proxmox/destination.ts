import {ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {guestLabel} from '../../../domain/guest.js'
import {BackupChangeService} from '../../../services/backup/change.js'
import type {Destination, OwningJob} from '../../core/drivers/destination.js'
import {reachableGuest} from '../../platforms/proxmox/capture.js'
import {owningJob} from '../../platforms/proxmox/owning-job.js'
import {ClusterReads} from '../../platforms/proxmox/reads.js'
import type {DestinationKind} from '../kind.js'
import {listBackups, listOtherStorages} from './listing.js'
import {checkCopyable, listContainerFiles, openBackup, verifyBackup} from './reading.js'
import {vzdumpUpload} from './upload.js'
import {
  deleteVolume,
  explainRemovedStorage,
  findVolume,
  isProxmoxStorage,
  storageOf,
  type StorageContext,
} from './volumes.js'

/** A storage of the Proxmox VE cluster, to which vzdump writes the backups of VMs and containers. */
export const proxmoxStorage: DestinationKind = {
  matches: isProxmoxStorage,
  open: (target, autopilot) =>
    new ResultAsync(autopilot.cluster()).map((pve) => destinationOf({...target, autopilot, pve})),
}

function destinationOf(opened: Omit<StorageContext, 'reads'>): Destination {
  // Cache the cluster's responses only within one batch of operations. This destination object may be in use for hours,
  // so a longer-lived cache would become stale.
  const context = (batch?: object): StorageContext => ({...opened, reads: ClusterReads.of(opened.pve, batch)})
  return {
    accepts: ['native'],
    distance: () => 1,
    describe: (batch) => describe(context(batch)).mapErr((failed) => explainRemovedStorage(context(batch), failed)),
    list: (options) =>
      listBackups({...context(options.batch), isNamed: options.isNamed}, options).mapErr((failed) =>
        explainRemovedStorage(context(options.batch), failed),
      ),
    listOtherStorages: ({batch, known}) => listOtherStorages(context(batch), known),
    owningJob: (batch) => currentJob(context(batch)),
    begin: (label, options) => okAsync(vzdumpUpload(context(), label, options)),
    get: (receipt, onDamage) => openBackup(context(), receipt, onDamage),
    checkCopyable: (accepted, receipt, batch) => checkCopyable(context(batch), accepted, receipt),
    files: (receipt, query) => listContainerFiles(context(), receipt, query),
    verify: (receipt, depth) => verifyBackup(context(), receipt, depth),
    delete: (receipts) =>
      safeTry(async function* () {
        for (const receipt of receipts) yield* deleteVolume(context(), receipt)
        return ok()
      }),
    deletionProbe: {
      isLogged: true,
      run: (stored) =>
        ResultAsync.fromSafePromise(import('./probe.js')).andThen(({probeStorage}) => probeStorage(context(), stored)),
    },
    setProtected: ({id}, isProtected) =>
      safeTry(async function* () {
        const volume = yield* findVolume(context(), id)
        if (volume !== undefined) yield* opened.pve.service(BackupChangeService).protect(volume, isProtected)
        return ok()
      }),
  }
}

function currentJob(context: StorageContext): ResultAsync<OwningJob | undefined, Failure> {
  return safeTry(async function* () {
    const guest = yield* context.reads.guest(context.service)
    return owningJob(context.reads, guest, yield* storageOf(context, guest))
  })
}

function describe(context: StorageContext): ResultAsync<string, Failure> {
  const {reads, service} = context
  return safeTry(async function* () {
    const guest = yield* reachableGuest(reads, service)
    const storage = yield* storageOf(context, guest)
    yield* reads.checkStorage(guest.node, storage)
    return ok(`storage ${storage} (${guestLabel(guest)} on ${guest.node})`)
  })
}
