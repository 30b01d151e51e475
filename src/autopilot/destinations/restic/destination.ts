import os from 'node:os'
import path from 'node:path'
import {ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, failAsync, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import {shareOf} from '../../core/backup-folder.js'
import type {Destination, FileQuery, Listed, Listing, ListOptions, ProbeResult} from '../../core/drivers/destination.js'
import {unreadable, type Sink} from '../../core/drivers/payload.js'
import {hostLocation, repositoryAddress, repositoryHost, withoutLogin} from '../../core/settings/location.js'
import {storedName} from '../../core/settings/settings.js'
import type {BackupTarget} from '../../core/settings/target.js'
import type {Damage, FileEntry, ReadResult, Receipt} from '../../core/state/catalog-records.js'
import type {DestinationKind} from '../kind.js'
import {signingKeyOf} from '../signing.js'
import {DownloadConnection} from './download.js'
import {FileListCache, modifiedFiles} from './file-list.js'
import {deletedSnapshotDamage} from './integrity.js'
import {repositoryLogin} from './login.js'
import {readMirroredIndex} from './mirror/location.js'
import {adoptRepository, ensureRepository, findRepository, locateRepository, type OpenRepository} from './open.js'
import {recordInherited, unreadData} from './read-back/inherited.js'
import {listSnapshotFiles, payloadOf, type SnapshotRead} from './read.js'
import {watchRepacking} from './repacking.js'
import {
  COMPLETE,
  contentsOf,
  externalSnapshot,
  FILES,
  isExternal,
  hasTags,
  snapshotIdentity,
  INDEXED,
  isSnapshotOf,
  isContested,
  isTampered,
  receiptOf,
  trustOf,
  UNFINISHED,
  type SnapshotRecord,
} from './snapshots.js'
import {beginUpload} from './upload.js'

/**
 * The destination driver for restic, which deduplicates data. restic reads local files directly. Files on other hosts
 * are first fetched to a local staging folder. Any other data, such as a guest's disk image, is stored as one archive
 * per snapshot.
 */
export const resticRepository: DestinationKind = {
  matches: ({destination}) => repositoryAddress(destination.backup) !== undefined,
  addressOf: ({destination}) => repositoryAddress(destination.backup),
  open(target, autopilot) {
    const address = repositoryAddress(target.destination.backup)
    if (address === undefined) return failAsync('config-invalid', `${target.destination.name} has no restic repository`)
    return okAsync(resticDestination(target, autopilot, address))
  },
}

/** The result of looking up a recorded backup in the repository: its snapshot, or a description of the damage. */
type Lookup = {readonly opened: OpenRepository; readonly record: SnapshotRecord} | {readonly damage: Damage}

function resticDestination(target: BackupTarget, autopilot: Autopilot, address: string): Destination {
  const {destination} = target
  const service = storedName(target.service)
  const find = (): ResultAsync<OpenRepository | undefined, Failure> =>
    locateRepository(autopilot, destination, address, false).andThen((site) => findRepository(autopilot, site))

  function describe(): ResultAsync<string, Failure> {
    return find()
      .andThen(() => new ResultAsync(autopilot.programs.run({command: 'restic', args: ['version']})))
      .map(() => withoutLogin(address))
  }

  function list({batch, known, withExternal}: ListOptions): ResultAsync<Listing, Failure> {
    return safeTry(async function* () {
      const site = yield* locateRepository(autopilot, destination, address, false)
      const opened = yield* findRepository(autopilot, site)
      const marker = site.local?.marker
      const where = {
        address: withoutLogin(address),
        ...defined({medium: marker?.medium ?? opened?.id, device: marker?.device}),
      }
      if (opened === undefined) return (marker?.check() ?? ok()).map(() => ({...where, replicas: []}))

      yield* opened.integrity.scanForListing()
      const all = yield* opened.repository.snapshots(batch)
      const snapshots = all.filter((snapshot) => isSnapshotOf(snapshot, service))
      const key = signingKeyOf(autopilot)
      yield* recordInherited(opened.integrity.checked, all, key)
      const unread = await unreadData(opened.integrity.checked, target.service.name, known.length > 0)
      const damageOf = opened.integrity.damageOf()
      const replicas = withoutDuplicates(snapshots, known).map((snapshot): Listed => {
        const recorded = known.find(({id}) => id === snapshot.id)
        return {
          receipt: receiptOf(snapshot),
          isAuthentic:
            trustOf(snapshot, key) === 'signed' && (recorded !== undefined || !isContested(snapshot, snapshots)),
          objectId: snapshot.id,
          ...defined({damage: isTampered(snapshot, key, recorded) ? tampered(snapshot.id) : damageOf(snapshot.id)}),
        }
      })
      const external = withExternal ? all.filter(isExternal).map(externalSnapshot) : undefined
      return ok({...where, replicas, ...defined({external, unread})})
    })
  }

  /**
   * Finds the restic snapshot of a recorded backup.
   * @param listing `recent` uses a cached snapshot list to avoid running restic, so it may miss that the snapshot was
   * deleted
   */
  function lookUp(receipt: Receipt, listing: 'fresh' | 'recent'): ResultAsync<Lookup, Failure> {
    const {id} = receipt
    return safeTry(async function* () {
      const opened = yield* find()
      if (opened === undefined) return ok({damage: deletedSnapshotDamage(id)})

      const {repository} = opened
      const snapshots = yield* listing === 'fresh' ? repository.snapshots() : repository.recentSnapshots([id])
      const record = snapshots.find((snapshot) => snapshot.id === id)
      // The tags of the owner must not be read as ours, which say how a snapshot is stored.
      if (record !== undefined && isExternal(record)) return ok({opened, record: {...record, tags: []}})
      if (record === undefined || !isSnapshotOf(record, service)) return ok({damage: deletedSnapshotDamage(id)})
      return ok(isTampered(record, signingKeyOf(autopilot), receipt) ? {damage: tampered(id)} : {opened, record})
    })
  }

  function startReading(
    receipt: Receipt,
    listing: 'fresh' | 'recent',
    onDamage: SnapshotRead['onDamage'],
  ): ResultAsync<SnapshotRead, Failure> {
    const reading = lookUp(receipt, listing).andThen((found) => {
      if ('record' in found) {
        const {installation, signal, timing: clock} = autopilot
        const {folder, name} = found.opened.repository
        const connection =
          folder === undefined
            ? new DownloadConnection({name, clock, signal, onWarning: installation.onWarning})
            : undefined
        const {record} = found
        const readLocalIndex = (sink: Sink): Promise<boolean> =>
          readMirroredIndex(autopilot, service, record.tree, sink)
        return ok({...found.opened, record, service, connection, onDamage, readLocalIndex})
      }

      onDamage(found.damage)
      return fail('check-failed', found.damage.message)
    })
    return reading.mapErr(unreadable)
  }

  function files(receipt: Receipt, query?: FileQuery): ResultAsync<readonly FileEntry[], Failure> {
    return safeTry(async function* () {
      const reading = yield* startReading(receipt, 'recent', () => {})
      const {format, isOpaque} = contentsOf(reading.record)
      if (isOpaque || ![FILES, INDEXED, 'tar'].includes(format)) {
        return fail('not-supported', `backup ${receipt.id} is a disk image, which has no file list`)
      }

      const cached = await new FileListCache(autopilot.installation.cacheFolder, service).read(receipt.id, query)
      return cached === undefined ? listSnapshotFiles(reading, query) : ok(cached)
    })
  }

  function compareContents(earlier: Receipt, later: Receipt): ResultAsync<ReadonlySet<string> | undefined, Failure> {
    return safeTry(async function* () {
      const before = yield* startReading(earlier, 'recent', () => {})
      const after = yield* startReading(later, 'recent', () => {})
      if ([before, after].some(({record}) => contentsOf(record).format !== FILES)) return ok(undefined)
      return modifiedFiles(after.repository.restic, before.record.id, after.record.id)
    })
  }

  function verify(receipt: Receipt, depth: 'full' | 'routine', isUnproven = false): ResultAsync<ReadResult, Failure> {
    return safeTry(async function* () {
      const found = yield* lookUp(receipt, depth === 'full' ? 'fresh' : 'recent')
      if ('damage' in found) return ok<ReadResult>({kind: 'damaged', ...found.damage})

      if (isUnproven && depth === 'routine') yield* found.opened.integrity.finishReadBack()

      const {id} = found.record
      const damage = yield* found.opened.integrity.verify(id, depth)
      if (damage !== undefined) return ok<ReadResult>({kind: 'damaged', ...damage})
      return ok<ReadResult>({kind: 'read', sizeBytes: receiptOf(found.record).sizeBytes, checksum: id})
    })
  }

  function remove(receipts: readonly Receipt[]): ResultAsync<void, Failure> {
    return safeTry(async function* () {
      const opened = yield* find()
      if (opened === undefined || receipts.length === 0) return ok()

      yield* opened.integrity.requireIntact()
      const ids = receipts.map(({id}) => id)
      const snapshots = yield* opened.repository.recentSnapshots(ids)
      const existing = ids.filter((id) =>
        snapshots.some((snapshot) => snapshot.id === id && hasTags(snapshot, COMPLETE) && !isExternal(snapshot)),
      )
      const {incoming, integrity, repository} = opened
      const prune = () => integrity.afterPrune(repository.prune(existing))
      const isPruned = !incoming.hasUnfinished && (yield* incoming.cleanUp(prune))
      // The first prune after the copy frees the space of these snapshots.
      return isPruned ? ok() : repository.forget(existing)
    })
  }

  function reclaim(): ResultAsync<void, Failure> {
    return safeTry(async function* () {
      const opened = yield* find()
      // Do not prune a damaged repository: its index may be missing packs that are still needed.
      if (opened === undefined || opened.integrity.damageOf()('') !== undefined) return ok()

      // The batches of a backup that does not fit would keep the disk full for every other service.
      const snapshots = yield* opened.repository.snapshots()
      const unfinished = snapshots
        .filter((snapshot) => hasTags(snapshot, UNFINISHED, `service=${service}`) && !hasTags(snapshot, COMPLETE))
        .filter(({hostname}) => hostname === os.hostname())
      yield* opened.incoming.cleanUp(() => {
        opened.incoming.abandon()
        return opened.integrity.afterPrune(opened.repository.deleteUnusedPacks(unfinished.map(({id}) => id)))
      })
      return ok()
    })
  }

  function probe(): ResultAsync<ProbeResult, Failure> {
    return safeTry(async function* () {
      const {probeRepository} = await import('./immutable/probe.js')
      return probeRepository(address, yield* repositoryLogin(autopilot, destination))
    })
  }

  return {
    accepts: ['tree', 'fileSet', 'snapshot', 'stream'],
    distance: () => distanceOf(address),
    isPooled: true,
    ...(path.isAbsolute(address) ? {folder: address} : {deletionProbe: {run: probe}}),
    describe,
    list,
    begin: (label, options) =>
      locateRepository(autopilot, destination, address, true)
        .andThen((site) => ensureRepository(autopilot, site))
        .andThen((opened) => beginUpload(opened, target, autopilot, label, options)),
    get: (receipt, onDamage, options) =>
      startReading(receipt, 'fresh', onDamage).andThen((reading) => {
        if (!options?.isUnlocked) return ok(payloadOf(reading))
        return watchRepacking(reading.repository).map((checkNotRepacked) => payloadOf({...reading, checkNotRepacked}))
      }),
    files,
    modifiedFiles: compareContents,
    verify,
    delete: remove,
    reclaim,
    adopt: () => adoptRepository(autopilot, destination, address),
  }
}

function tampered(id: string): Damage {
  return {message: `the metadata of backup ${id} has changed since it was written`}
}

/**
 * Filters out duplicates of signed snapshots. Anyone with the repository password can duplicate a snapshot under a new
 * ID, and the retention policy would count each duplicate as a backup.
 */
function withoutDuplicates(snapshots: readonly SnapshotRecord[], known: readonly Receipt[]): SnapshotRecord[] {
  const knownIds = new Set(known.map(({id}) => id))
  const unique = new Map<string, SnapshotRecord>()
  for (const snapshot of snapshots) {
    const identity = snapshotIdentity(snapshot)
    if (!unique.has(identity) || knownIds.has(snapshot.id)) unique.set(identity, snapshot)
  }

  return [...unique.values()]
}

function distanceOf(address: string): number {
  if (path.isAbsolute(address)) return shareOf(address) === undefined ? 0 : 1

  const host = repositoryHost(address)
  return host === undefined || hostLocation(host).isElsewhere ? 2 : 1
}
