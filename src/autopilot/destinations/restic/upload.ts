import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {ignoreFailure} from '../../../domain/minor-failure.js'
import {KIB} from '../../../domain/units.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {FileQuery, Listed, Upload, UploadOptions, WrittenData} from '../../core/drivers/destination.js'
import type {Payload} from '../../core/drivers/payload.js'
import {storedName} from '../../core/settings/settings.js'
import type {BackupTarget} from '../../core/settings/target.js'
import type {Label, Receipt, Summary} from '../../core/state/catalog-records.js'
import {mirrorFolder} from '../../platforms/files/temporary.js'
import {isAbandoned} from '../abandoned.js'
import {writeGuestArchive} from '../guest-archives/incremental.js'
import {signingKeyOf} from '../signing.js'
import {copySnapshot} from './copy.js'
import {collectFiles, FileListCache, modifiedFiles} from './file-list.js'
import {writeFinal} from './immutable/write.js'
import {S3_CONNECTION_LIMIT} from './login.js'
import {writeMirror} from './mirror/write.js'
import type {OpenRepository} from './open.js'
import {recordInherited} from './read-back/inherited.js'
import {
  backupTags,
  CHECKPOINT,
  contentsOf,
  FILES,
  hasTags,
  INDEXED,
  isSnapshotOf,
  isCheckpointOf,
  receiptOf,
  tagValue,
  trustOf,
  UNFINISHED,
  withSignature,
  type SnapshotRecord,
} from './snapshots.js'
import {writeStream, writeTree, type Draft, type WriteContext} from './write.js'

/**
 * Prepares an upload: checks the repository, and removes the leftovers of interrupted uploads. Returns the failures of
 * `Integrity.prepareWrite` and `Restic.run`.
 */
export function beginUpload(
  opened: OpenRepository,
  target: BackupTarget,
  autopilot: Autopilot,
  label: Label,
  options: UploadOptions,
): ResultAsync<Upload, Failure> {
  return safeTry(async function* () {
    const {integrity, repository} = opened
    const service = storedName(target.service)
    repository.assumeWritable()
    repository.folder?.keepReserve()
    // When resuming a copy, rebuild the repository index so that restic does not upload the same data again.
    if (options.isResumed && options.original !== undefined) {
      ignoreFailure(
        await opened.incoming.cleanUp(() => repository.rebuildIndex()),
        'an append-only server refuses this, which only costs a longer upload',
      )
    }

    const snapshots = yield* options.isResumed ? repository.snapshots() : repository.recentSnapshots()
    const abandoned = snapshots
      .filter((snapshot) => hasTags(snapshot, UNFINISHED, `service=${service}`) && !hasTags(snapshot, CHECKPOINT))
      .filter((snapshot) =>
        isAbandoned(tagValue(snapshot, 'run') ?? '', Date.parse(snapshot.time), label.run, autopilot),
      )
    const forgotten = await repository.forget(abandoned.map(({id}) => id))
    ignoreFailure(forgotten, 'an append-only server refuses this, and the next upload tries again')
    yield* recordInherited(integrity.checked, snapshots, signingKeyOf(autopilot))
    yield* integrity.prepareWrite()
    // Do not replace a damaged snapshot until the repository is repaired. The replacement would reuse the same damaged
    // data, and the old snapshot may still be partly readable.
    if (options.replaces !== undefined) yield* integrity.requireIntact()
    return ok(upload(opened, target, autopilot, label, options))
  })
}

function upload(
  {incoming, integrity, repository}: OpenRepository,
  target: BackupTarget,
  autopilot: Autopilot,
  label: Label,
  {isRestorable, original, parent, references, replaces, summary: plannedSummary}: UploadOptions,
): Upload {
  const service = storedName(target.service)
  const key = signingKeyOf(autopilot)
  const {damageCount} = integrity
  const uncommitted = new Set<string>()
  const fileLists = new FileListCache(autopilot.installation.cacheFolder, service)
  const writing: WriteContext = {
    repository,
    service,
    label,
    fileLists,
    transferOptions: transferOptions(target),
    uncommitted,
  }
  /** The snapshot that this upload has written. `draft` is set if the snapshot still has to be signed. */
  let stored: {record: SnapshotRecord; readonly draft?: Draft; readonly wasPresent?: boolean} | undefined

  function write(payload: Payload): ResultAsync<WrittenData, Failure> {
    const {stream} = payload
    // Only the backups of Proxmox VE guests have a volume. Other platforms' archives stay as they are.
    if (stream === undefined || original?.volume === undefined) return writeAsGiven(payload)

    return writeGuestArchive(stream, (archive) => writeAsGiven({...payload, stream: archive}), isRestorable)
  }

  function writeAsGiven(payload: Payload): ResultAsync<WrittenData, Failure> {
    return safeTry(async function* () {
      const copy = yield* copySnapshot(writing, payload)
      if (copy !== undefined) {
        stored = copy
        return ok({sizeBytes: receiptOf(copy.record).sizeBytes, warnings: []})
      }

      if (target.destination.isImmutable) {
        const receipt = {...plannedReceipt(plannedSummary), sizeBytes: original?.sizeBytes}
        const {record, warnings} = yield* writeFinal(writing, payload.stream, receipt, key)
        stored = {record}
        return ok({sizeBytes: receiptOf(record).sizeBytes, warnings})
      }

      const draft = yield* writeDraft(payload)
      const current = {record: draft.record, draft}
      stored = current
      const {contents, hasModifiedFiles, isSameAsParent, listEntries, warnings} = draft
      const modifiedSince = ({id}: Receipt): ResultAsync<ReadonlySet<string>, Failure> =>
        id === parent?.id && hasModifiedFiles === false
          ? okAsync(new Set())
          : modifiedFiles(repository.restic, id, current.record.id)
      return ok({
        sizeBytes: original?.sizeBytes ?? draft.sizeBytes,
        warnings,
        remedies: draft.remedies,
        ...(listEntries !== undefined && {files: (query?: FileQuery) => collectFiles(listEntries(), query)}),
        ...(contents.format === FILES && {modifiedSince}),
        ...(parent !== undefined && isSameAsParent === true && {sameAs: parent}),
      })
    })
  }

  function writeDraft({fileSet, stream, tree}: Payload): ResultAsync<Draft, Failure> {
    const mirrors = mirrorFolder(autopilot.installation.cacheFolder)
    return safeTry(async function* () {
      const base = tree === undefined && fileSet === undefined ? undefined : yield* usableParent()
      // If the previous backup went through a staging folder, use one again. Otherwise, restic would see different
      // paths and reread every file.
      const prefersMirror = tree === undefined || (base !== undefined && contentsOf(base).format === INDEXED)
      if (prefersMirror && fileSet !== undefined && stream !== undefined && mirrors !== undefined) {
        const site = {autopilot, cache: mirrors, repository: repository.folder?.path}
        return writeMirror(writing, {fileSet, stream}, site, base?.id)
      }

      if (tree !== undefined) return writeTree(writing, tree, base?.id)
      if (stream !== undefined) return writeStream(writing, stream)
      return fail('not-supported', `this backup of ${service} has a format that a restic repository cannot store`)
    })
  }

  function usableParent(): ResultAsync<SnapshotRecord | undefined, Failure> {
    if (parent === undefined || integrity.damageOf()(parent.id) !== undefined) return okAsync(undefined)
    return repository.recentSnapshots([parent.id]).map((snapshots) => {
      const found = snapshots.find(({id}) => id === parent.id)
      return found !== undefined && (key === undefined || trustOf(found, key) === 'signed') ? found : undefined
    })
  }

  function commit(summary: Summary): ResultAsync<Listed, Failure> {
    return safeTry(async function* () {
      if (stored === undefined) return fail('unexpected', `no backup data was written for ${service}`)

      const {draft} = stored
      yield* integrity.readBack()
      // `restic copy` skips a snapshot that the destination already has, without checking that its data is complete. So
      // check such a snapshot here.
      const damage = stored.wasPresent ? yield* integrity.checkSnapshot(stored.record.id) : undefined
      if (damage !== undefined) return fail('check-failed', damage.message)

      const record = draft === undefined ? stored.record : yield* sign(draft, summary)
      stored.record = record
      yield* integrity.confirmStored(record.id, damageCount, {isLocked: original !== undefined})
      uncommitted.delete(record.id)

      // Keep the snapshot even if the repository is damaged, because it is better than no backup.
      yield* integrity.requireIntact()
      await tidyUp(record)
      const entries = draft?.listEntries?.()
      if (entries !== undefined && original === undefined) await fileLists.write(record.id, entries, references)

      const isAuthentic = trustOf(record, key) === 'signed'
      return ok({receipt: receiptOf(record), isAuthentic, objectId: record.id})
    })
  }

  function plannedReceipt(summary: Summary | undefined): Omit<Receipt, 'id' | 'sizeBytes'> {
    const {notes, volume} = original ?? {}
    return {...label, ...summary, ...defined({notes, volume})}
  }

  function sign(
    {addedBytes, contents, record, sizeBytes}: Draft,
    summary: Summary,
  ): ResultAsync<SnapshotRecord, Failure> {
    return safeTry(async function* () {
      const receipt = {
        ...plannedReceipt(summary),
        sizeBytes: original?.sizeBytes ?? sizeBytes,
        ...defined({addedBytes}),
      }
      const signed = yield* repository.retag(record, withSignature(record, backupTags(service, receipt, contents), key))
      if (signed === undefined) {
        return fail('task-failed', `the repository has no new backup of ${service} after the upload`)
      }

      uncommitted.delete(record.id)
      uncommitted.add(signed.id)
      return ok(signed)
    })
  }

  /**
   * Cleans up after an upload. Errors are ignored, because the new backup is already complete and the next check will
   * report any problem.
   */
  async function tidyUp(record: SnapshotRecord): Promise<void> {
    const snapshots = await repository.recentSnapshots().unwrapOr([])
    const others = snapshots.filter((snapshot) => snapshot.id !== record.id && isSnapshotOf(snapshot, service))
    const replaced = others.filter(({id}) => id === replaces?.id)
    const checkpoints = snapshots.filter((snapshot) => isCheckpointOf(snapshot, service, label))
    const forgotten = await repository.forget([...replaced, ...checkpoints].map(({id}) => id))
    ignoreFailure(forgotten, 'an append-only server refuses this, and the new backup is complete')
    // Check older damaged snapshots again. They share data with the new snapshot, so its upload may have repaired them.
    const damaged = integrity.damagedSnapshots()
    for (const {id} of others) {
      if (id !== replaces?.id && damaged.has(id)) {
        ignoreFailure(await integrity.checkSnapshot(id), 'the snapshot stays marked as damaged')
      }
    }
  }

  async function close(): Promise<void> {
    // Remove the snapshots of a failed upload, but do not prune their data, so that the next attempt can reuse it.
    if (repository.checkMarker().isOk()) {
      ignoreFailure(await repository.forget([...uncommitted]), 'a later upload removes unfinished snapshots')
    }

    uncommitted.clear()
  }

  if (original === undefined) return {write, commit, close}
  return {
    write: (payload) => incoming.upload(target.name, () => write(payload)),
    commit: (summary) => commit(summary).andTee(() => incoming.complete(target.name)),
    close,
  }
}

function transferOptions({destination: {backup, bytesPerSecond}}: BackupTarget): string[] {
  const limit = bytesPerSecond === undefined ? [] : [`--limit-upload=${Math.max(1, Math.round(bytesPerSecond / KIB))}`]
  return backup.repository?.startsWith('s3:') === true ? [...S3_CONNECTION_LIMIT, ...limit] : limit
}
