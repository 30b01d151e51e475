import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import {shareOf} from '../../core/backup-folder.js'
import type {Destination, Listing} from '../../core/drivers/destination.js'
import {unreadable} from '../../core/drivers/payload.js'
import type {BackupTarget} from '../../core/settings/target.js'
import type {Receipt, Replica} from '../../core/state/catalog-records.js'
import type {DestinationKind} from '../kind.js'
import {adoptFolder, openMarkedFolder} from '../marker.js'
import {folderAddressOf, tryInFolder, withFolder, type ServiceFolder} from './folder.js'
import {listArchives} from './listing.js'
import {listArchiveFiles, openReplica, verifyReplica} from './read.js'
import {beginUpload, removeBackups} from './upload.js'

/**
 * The destination driver for a folder of archives, with one subfolder per service. Each backup consists of a compressed
 * archive, a list of its files, and a signed manifest. The folder is untrusted, because other users might have write
 * access.
 */
export const archiveFolder: DestinationKind = {
  matches: ({destination: {backup}}) => backup.backend === 'files' && backup.root !== undefined,
  addressOf: ({destination}) => destination.backup.root,
  open: (target, autopilot) => okAsync(destinationFor(target, autopilot)),
}

function destinationFor(target: BackupTarget, autopilot: Autopilot): Destination {
  const {root = ''} = target.destination.backup
  const open = (create = false): ResultAsync<ServiceFolder, Failure> =>
    openMarkedFolder(root, target.destination, autopilot, {create}).map((disk) => ({root, target, disk, autopilot}))
  const openForReading = (): ResultAsync<ServiceFolder, Failure> => open().mapErr(unreadable)
  return {
    accepts: ['archive', 'stream'],
    distance: () => (shareOf(root) === undefined ? 0 : 1),
    folder: root,
    describe: () => open().map((at) => folderAddressOf(at)),
    list: ({recorded = []}) => open().andThen((at) => list(at, recorded)),
    begin: (label, options) => open(true).andThen((at) => beginUpload(at, label, options)),
    get: (receipt, onDamage) => openForReading().andThen((at) => openReplica(at, receipt, onDamage)),
    files: (receipt, query) => openForReading().andThen((at) => listArchiveFiles(at, receipt, query)),
    verify: (receipt) => open().andThen((at) => verifyReplica(at, receipt)),
    delete: (receipts) => open().andThen((at) => remove(at, receipts)),
    adopt: () => adoptFolder(root, autopilot),
  }
}

function list(at: ServiceFolder, recorded: readonly Replica[]): ResultAsync<Listing, Failure> {
  return safeTry(async function* () {
    const {device, medium} = at.disk
    const replicas = yield* tryInFolder(at, 'read', () =>
      withFolder(at, (folder) => folder && listArchives(at, folder, recorded)),
    )
    yield* at.disk.check()
    return ok({address: folderAddressOf(at), device, ...defined({medium}), replicas: replicas ?? []})
  })
}

function remove(at: ServiceFolder, receipts: readonly Receipt[]): ResultAsync<void, Failure> {
  const removed = tryInFolder(at, 'write to', () =>
    withFolder(at, (folder) => {
      if (folder !== undefined) {
        removeBackups(
          folder,
          receipts.map(({id}) => id),
        )
      }
    }),
  )
  return removed.andThen(() => at.disk.check())
}
