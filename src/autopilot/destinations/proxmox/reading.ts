import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {volumeFileName} from '../../../domain/backup/archive.js'
import {parseBackupVolume, type Backup} from '../../../domain/backup/backup.js'
import {damageInZstdOutput} from '../../../domain/backup/damage.js'
import {defined} from '../../../domain/defined.js'
import {dictionary} from '../../../domain/dictionary.js'
import {fail, failAsync, failure, type Failure} from '../../../domain/failure.js'
import {nodeCommand} from '../../../domain/shell/node-commands.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {formatSizeMismatch} from '../../../domain/text/size.js'
import {type Filter} from '../../../services/backup/archives.js'
import {BackupChangeService} from '../../../services/backup/change.js'
import {parseChecksum} from '../../../services/backup/sha256sum-messages.js'
import {archiveDamage} from '../../backup/archive-damage.js'
import type {FileQuery} from '../../core/drivers/destination.js'
import {
  unreadable,
  type ArchiveFile,
  type Payload,
  type PayloadForm,
  type ReadFailure,
  type Sink,
  type Stream,
} from '../../core/drivers/payload.js'
import type {Chunks} from '../../core/programs/streams.js'
import type {Compression} from '../../core/settings/settings.js'
import type {Damage, FileEntry, ReadResult, Receipt} from '../../core/state/catalog-records.js'
import {filesInTar} from '../../platforms/files/unpack.js'
import {reachableGuest} from '../../platforms/proxmox/capture.js'
import {checksumOfVolume, runOnNode, streamVolume} from '../../platforms/proxmox/volume-files.js'
import {failedVerification, findVolume, isOnBackupServer, storageOf, type StorageContext} from './volumes.js'

interface Compressor {
  readonly program: 'gzip' | 'lzop' | 'zstd'
  readonly compression?: Compression
}

/**
 * The compression programs, by archive file extension. Archives in lzo format are always decompressed for copying,
 * because no backup destination supports lzo.
 */
const COMPRESSED = dictionary<Compressor>({
  gz: {program: 'gzip', compression: 'gzip'},
  lzo: {program: 'lzop'},
  zst: {program: 'zstd', compression: 'zstd'},
})
/**
 * Length limit for the notes of a backup. When the backup is copied to restic, the notes become a tag, which has to fit
 * on a command line.
 */
const MAX_NOTES_LENGTH = 16_384

/** A stored backup that is being read. */
interface BackupRead {
  readonly context: StorageContext
  readonly receipt: Receipt
  readonly onDamage: (damage: Damage) => void
}

/**
 * Verifies a backup on a Proxmox storage. The API cannot read archives, so a `routine` check uses only metadata such as
 * the size. A `full` check also hashes the file over SSH, if a checksum was recorded. Damage is returned as the result
 * `damaged`. Passes on the failures of `findVolume` and `checksumOfVolume`.
 */
export function verifyBackup(
  context: StorageContext,
  receipt: Receipt,
  depth: 'full' | 'routine',
): ResultAsync<ReadResult, Failure> {
  return safeTry(async function* () {
    const volume = yield* findVolume(context, receipt.id)
    if (volume === undefined) return ok<ReadResult>({kind: 'damaged', ...missing(receipt)})

    const damage = listedDamage(volume, receipt)
    if (damage !== undefined) return ok<ReadResult>({kind: 'damaged', ...damage})

    const {checksum, sizeBytes} = receipt
    if (checksum === undefined || depth === 'routine') return ok<ReadResult>({kind: 'read', sizeBytes})

    const actual = yield* checksumOfVolume(context.autopilot, volume)
    return ok<ReadResult>(
      actual === checksum ? {kind: 'read', sizeBytes, checksum} : {kind: 'damaged', ...wrongChecksum(receipt)},
    )
  })
}

/**
 * Opens a backup on a Proxmox storage. Its raw data can be read over SSH, except on Proxmox Backup Server. Fails with
 * `check-failed` if the backup is missing or known to be damaged. Also returns the failures of `findVolume`.
 */
export function openBackup(
  context: StorageContext,
  receipt: Receipt,
  onDamage: BackupRead['onDamage'],
): ResultAsync<Payload, Failure> {
  const reading = {context, receipt, onDamage}
  return intactVolume(reading).map((volume) => ({
    native: {
      hypervisor: 'proxmox',
      ref: receipt.id,
      ...(receipt.checksum !== undefined && {verify: () => verifyChecksum(reading, volume)}),
    },
    ...(!isOnBackupServer(receipt.id) && defined({stream: streamOf(reading), archive: archiveOf(reading)})),
    describeOriginal: () =>
      context.pve
        .service(BackupChangeService)
        .show(volume)
        // If the backup's full notes cannot be read, copy the backup anyway. Use the first line of the notes, which the
        // storage listing provides.
        .orElse(() => okAsync(volume))
        .map(({notes}) => ({
          volume: volumeFileName(receipt.id),
          ...defined({notes: notes?.slice(0, MAX_NOTES_LENGTH)}),
        })),
  }))
}

/**
 * Fails with `not-supported` if a backup on Proxmox Backup Server would have to be copied as an archive file. That
 * server stores chunks instead of archives. To get a second copy, the guest must be backed up again to another storage.
 */
export function checkCopyable(
  context: StorageContext,
  accepted: readonly PayloadForm[],
  receipt?: Receipt,
): ResultAsync<void, Failure> {
  const {reads, service} = context
  const refuse = (subject: string) =>
    fail('not-supported', `${subject} is on a Proxmox Backup Server, which does not store backups as archive files`, {
      hint: 'Use a second Proxmox storage for the copies, such as another backup server: set "storage" in backup.copies. The guest is then backed up to both storages',
    })
  return safeTry(async function* () {
    if (accepted.includes('native')) return ok()
    if (receipt !== undefined) return isOnBackupServer(receipt.id) ? refuse(receipt.id) : ok()

    const storage = yield* storageOf(context, await reachableGuest(reads, service).unwrapOr(undefined))
    const definition = await reads.definition(storage)
    return definition?.type === 'pbs' ? refuse(`storage ${storage}`) : ok()
  })
}

/**
 * Lists the files in the archive of a container, which means reading all of it. Fails with `not-supported` for disk
 * images and for backups on Proxmox Backup Server, or with the failure of the read.
 */
export function listContainerFiles(
  context: StorageContext,
  receipt: Receipt,
  query?: FileQuery,
): ResultAsync<readonly FileEntry[], Failure> {
  if (isOnBackupServer(receipt.id)) {
    return failAsync(
      'not-supported',
      `${receipt.id} is on a Proxmox Backup Server, which does not store backups as archive files`,
      {
        hint: prose`To browse the backup: ${homelab`proxmox backup files ${receipt.id}`}`,
      },
    )
  }

  const stream = streamOf({context, receipt, onDamage() {}})
  if (stream.format !== 'tar') return failAsync('not-supported', `backup ${receipt.id} contains disk images, not files`)
  return filesInTar((sink) => stream.read(sink), query)
}

function formatOf({id}: Receipt): string {
  return parseBackupVolume(id)?.type === 'lxc' ? 'tar' : 'vma'
}

function compressionOf({id}: Receipt): Compressor | undefined {
  return COMPRESSED[id.slice(id.lastIndexOf('.') + 1)]
}

function streamOf(reading: BackupRead): Stream {
  const program = compressionOf(reading.receipt)?.program
  const filter: Filter = program === undefined ? {kind: 'from', start: 0} : {kind: 'decompress', program}
  return {
    format: formatOf(reading.receipt),
    isOpaque: true,
    read: (sink) => readChecked(reading, filter, sink).map(() => []),
  }
}

function archiveOf(reading: BackupRead): ArchiveFile | undefined {
  const {receipt} = reading
  const compressed = compressionOf(receipt)
  const compression = compressed === undefined ? 'none' : compressed.compression
  if (compression === undefined) return undefined
  return {
    format: formatOf(receipt),
    compression,
    storedBytes: receipt.sizeBytes,
    read: (start, sink) => readChecked(reading, {kind: 'from', start}, sink),
    prefixChecksum(bytes) {
      let output = ''
      return readChecked(reading, {kind: 'prefix-checksum', bytes}, async (chunks) => {
        for await (const chunk of chunks) output = (output + Buffer.from(chunk).toString()).slice(0, 1024)
      }).andThen(() => parseChecksum(output))
    },
  }
}

/** Streams a backup, and compares its size and checksum with the recorded values. */
function readChecked(reading: BackupRead, filter: Filter, sink: Sink): ResultAsync<void, Failure> {
  const {context, receipt} = reading
  const withChecksum = receipt.checksum !== undefined
  let receivedBytes = 0
  let isComplete = false
  async function* counted(chunks: Chunks): Chunks {
    for await (const chunk of chunks) {
      receivedBytes += chunk.length
      yield chunk
    }

    isComplete = true
  }

  return safeTry(async function* () {
    const volume = yield* intactVolume(reading)
    const read = await streamVolume(context.autopilot, volume, {filter, withChecksum}, (chunks) =>
      sink(counted(chunks)),
    )
    if (read.isErr()) {
      // A corrupted archive usually fails to decompress before its checksum is known. So after a failed read, compute
      // the checksum separately to tell corruption from other errors.
      const mayBeChanged = withChecksum && isComplete && read.error.kind === 'task-failed'
      const actual = mayBeChanged ? await checksumOfVolume(context.autopilot, volume).unwrapOr(undefined) : undefined
      const isChanged = actual !== undefined && actual !== receipt.checksum
      if (isChanged) return err(reportDamage(reading, wrongChecksum(receipt)))

      // With a checksum, zstd reads from a pipe. Only the checksum of that pass proves that it got the whole file.
      const {filterOutput = '', ...failed} = read.error
      const hasWholeInput = !withChecksum || parseChecksum(filterOutput).unwrapOr(undefined) === receipt.checksum
      const reason = damageInZstdOutput(filterOutput, hasWholeInput)
      return err(reason === undefined ? failed : reportDamage(reading, archiveDamage(receipt, reason)))
    }

    if (read.value !== receipt.checksum) return err(reportDamage(reading, wrongChecksum(receipt)))

    // Check the archive's size again, because the file may have been replaced since the backups were listed.
    const isMeasured = filter.kind === 'from' && isComplete && volume.sizeBytes !== undefined
    if (isMeasured && filter.start + receivedBytes !== receipt.sizeBytes) {
      return err(reportDamage(reading, wrongSize(receipt, filter.start + receivedBytes)))
    }

    return ok()
  })
}

/**
 * Checks a backup's checksum over SSH. If SSH is not available, this returns a warning, because restores do not require
 * SSH. Any other failure to read the file is an error.
 */
function verifyChecksum(reading: BackupRead, volume: Backup): ResultAsync<readonly string[], Failure> {
  const {context, receipt} = reading
  const {autopilot} = context
  return safeTry(async function* () {
    const connected = await runOnNode(autopilot, volume.node, nodeCommand('ping'))
    if (connected.isErr()) {
      if (autopilot.signal.aborted) return err(connected.error)
      return ok([`cannot verify the checksum of ${receipt.id}: ${connected.error.message}`])
    }

    const actual = yield* checksumOfVolume(autopilot, volume).mapErr(unreadable)
    return actual === receipt.checksum ? ok([]) : err(reportDamage(reading, wrongChecksum(receipt)))
  })
}

/**
 * Looks up a backup volume. Fails with `check-failed` if it is missing, has the wrong size, or has failed verification
 * on the backup server.
 */
function intactVolume(reading: BackupRead): ResultAsync<Backup, Failure> {
  const {context, receipt} = reading
  return safeTry(async function* () {
    const volume = yield* findVolume(context, receipt.id).mapErr(unreadable)
    if (volume === undefined) return err(reportDamage(reading, missing(receipt)))

    const damage = listedDamage(volume, receipt)
    return damage === undefined ? ok(volume) : err(reportDamage(reading, damage))
  })
}

function listedDamage(volume: Backup, receipt: Receipt): Damage | undefined {
  const {sizeBytes = receipt.sizeBytes} = volume
  // On a backup server, the size changes with the notes and the verification result. A size of 1 means that the server
  // cannot load the manifest.
  const isExpected = isOnBackupServer(receipt.id) ? sizeBytes !== 1 : sizeBytes === receipt.sizeBytes
  return isExpected ? failedVerification(volume) : wrongSize(receipt, sizeBytes)
}

function reportDamage({onDamage}: BackupRead, damage: Damage): ReadFailure {
  onDamage(damage)
  return unreadable(failure('check-failed', damage.message))
}

function missing({id}: Receipt): Damage {
  return {message: `backup ${id} no longer exists`}
}

function wrongSize({id, sizeBytes}: Receipt, actualBytes: number): Damage {
  return {message: `backup ${id} has ${formatSizeMismatch(actualBytes, sizeBytes)}`}
}

function wrongChecksum({id}: Receipt): Damage {
  return {message: `backup ${id} does not match the checksum that was recorded when it was made`}
}
