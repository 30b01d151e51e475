import {err, ok, okAsync, safeTry} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail} from '../../../domain/failure.js'
import type {Autopilot} from '../../autopilot.js'
import type {Listed, Upload, UploadOptions, Written} from '../../catalog/destination.js'
import type {Async, Payload} from '../../catalog/payload.js'
import type {Label, Receipt, Summary} from '../../catalog/records.js'
import type {Target} from '../../settings/target.js'
import {isAbandoned} from '../abandoned.js'
import {signingKeyOf} from '../signing.js'
import {copySnapshot} from './copy.js'
import {FileListCache, modifiedFiles} from './file-list.js'
import {damagedWrite} from './integrity.js'
import type {OpenRepository} from './open.js'
import {
  backupTags,
  FILES,
  hasTags,
  identityOf,
  isBackupOf,
  receiptOf,
  tagValue,
  trustOf,
  UNFINISHED,
  withSignature,
  type SnapshotRecord,
} from './snapshots.js'
import {writeStream, writeTree, type Draft, type Writing} from './write.js'

const KIB = 1024
/** restic holds one pack in memory for each connection to S3, and opens five by default. */
const FEW_CONNECTIONS = ['-o', 's3.connections=2']

/** Checks the repository, and removes what interrupted uploads have left. */
export function beginUpload(
  opened: OpenRepository,
  target: Target,
  autopilot: Autopilot,
  label: Label,
  options: UploadOptions,
): Async<Upload> {
  return safeTry(async function* () {
    const {integrity, repository} = opened
    const service = target.service.name
    repository.assumeWritable()
    // restic would upload the packs of an interrupted copy again, because no index lists them. An append-only server refuses this
    // step and the next one, which does no harm.
    if (options.isResumed && options.original !== undefined) await repository.rebuildIndex()
    const snapshots = yield* options.isResumed ? repository.snapshots() : repository.recentSnapshots()
    const abandoned = snapshots
      .filter((snapshot) => hasTags(snapshot, UNFINISHED, `service=${service}`))
      .filter((snapshot) =>
        isAbandoned(tagValue(snapshot, 'run') ?? '', Date.parse(snapshot.time), label.run, autopilot),
      )
    await repository.forget(abandoned.map(({id}) => id))
    yield* integrity.prepareWrite()
    return ok(upload(opened, target, autopilot, label, options))
  })
}

function upload(
  {integrity, repository}: OpenRepository,
  target: Target,
  autopilot: Autopilot,
  label: Label,
  {original, parent, replaces}: UploadOptions,
): Upload {
  const service = target.service.name
  const key = signingKeyOf(autopilot)
  const uncommitted = new Set<string>()
  const writing: Writing = {repository, service, label, transferOptions: transferOptions(target), uncommitted}
  /** `draft` is absent for a snapshot that `restic copy` stored with its signature. */
  let stored: {record: SnapshotRecord; readonly draft?: Draft} | undefined

  function write(payload: Payload): Async<Written> {
    return safeTry(async function* () {
      const copy = yield* copySnapshot(writing, payload)
      if (copy !== undefined) {
        stored = {record: copy}
        return ok({sizeBytes: receiptOf(copy, service).sizeBytes, warnings: []})
      }

      const draft = yield* writeDraft(payload)
      const current = {record: draft.record, draft}
      stored = current
      const {contents, entries, warnings} = draft
      const modifiedSince = ({id}: Receipt): Async<ReadonlySet<string>> =>
        modifiedFiles(repository.restic, id, current.record.id)
      return ok({
        sizeBytes: original?.sizeBytes ?? draft.sizeBytes,
        warnings,
        ...(entries !== undefined && {files: () => okAsync(entries)}),
        ...(contents.format === FILES && {modifiedSince}),
      })
    })
  }

  function writeDraft({stream, tree}: Payload): Async<Draft> {
    return safeTry(async function* () {
      if (tree !== undefined) return writeTree(writing, tree, yield* usableParent())
      if (stream !== undefined) return writeStream(writing, stream)
      return fail('not-supported', `a restic repository cannot store this backup of ${service}`)
    })
  }

  function usableParent(): Async<string | undefined> {
    if (parent === undefined || integrity.damageOf()(parent.id) !== undefined) return okAsync(undefined)
    return repository.recentSnapshots([parent.id]).map((snapshots) => {
      const found = snapshots.find(({id}) => id === parent.id)
      return found !== undefined && (key === undefined || trustOf(found, key) === 'signed') ? found.id : undefined
    })
  }

  function commit(summary: Summary): Async<Listed> {
    return safeTry(async function* () {
      if (stored === undefined) return fail('unexpected', `nothing was written for ${service}`)
      const {draft} = stored
      yield* integrity.readBack()
      const damage = yield* integrity.checkSnapshot(stored.record.id)
      if (damage !== undefined) return fail('check-failed', damage.message)

      const record = draft === undefined ? stored.record : yield* sign(draft, summary)
      stored.record = record
      const damaged = yield* repository.folder?.findDamaged([{id: record.id, kind: 'snapshots'}]) ?? okAsync([])
      yield* repository.checkMarker()
      if (damaged.length > 0) return err(damagedWrite(repository.name))
      uncommitted.delete(record.id)

      await tidyUp(record)
      if (draft?.entries !== undefined && original === undefined)
        await new FileListCache(autopilot.installation.cacheFolder, service).write(record.id, draft.entries)
      const isAuthentic = trustOf(record, key) === 'signed'
      return ok({receipt: receiptOf(record, service), isAuthentic, objectId: record.id})
    })
  }

  /** Replaces the tags, which gives the snapshot a new ID. */
  function sign({contents, record, sizeBytes}: Draft, summary: Summary): Async<SnapshotRecord> {
    return safeTry(async function* () {
      const receipt = {
        ...label,
        ...summary,
        sizeBytes: original?.sizeBytes ?? sizeBytes,
        ...defined({notes: original?.notes, volume: original?.volume, wasRejected: original?.wasRejected}),
      }
      const tags = [...withSignature(record, backupTags(service, receipt, contents), key)]
      yield* repository.restic.run(['tag', ...tags.flatMap((tag) => ['--set', tag]), record.id])
      const expected = identityOf({...record, tags})
      // The damaged snapshot that this one replaces has the same contents, time and tags.
      const candidates = (yield* repository.snapshots()).filter(({id}) => id !== replaces?.id)
      const signed = candidates.find((snapshot) => identityOf(snapshot) === expected)
      if (signed === undefined) return fail('task-failed', `the repository has no new backup of ${service}`)
      uncommitted.delete(record.id)
      uncommitted.add(signed.id)
      return ok(signed)
    })
  }

  /** The new replica is complete, so failures here are left for the next check to report. */
  async function tidyUp(record: SnapshotRecord): Promise<void> {
    const snapshots = await repository.recentSnapshots().unwrapOr([])
    const others = snapshots.filter((snapshot) => snapshot.id !== record.id && isBackupOf(snapshot, service))
    await repository.forget(others.filter(({id}) => id === replaces?.id).map(({id}) => id))
    // Older snapshots are complete again if this one has stored their lost data.
    const damaged = repository.folder?.damagedSnapshots()
    for (const {id} of others) if (id !== replaces?.id && damaged?.has(id) === true) await integrity.checkSnapshot(id)
  }

  async function close(): Promise<void> {
    // The data stays until the next prune, so that another attempt can reuse it.
    if (repository.checkMarker().isOk()) await repository.forget([...uncommitted])
    uncommitted.clear()
  }

  return {write, commit, close}
}

function transferOptions({destination: {bytesPerSecond, isPrimary}}: Target): string[] {
  const limit = bytesPerSecond === undefined ? [] : [`--limit-upload=${Math.max(1, Math.round(bytesPerSecond / KIB))}`]
  return isPrimary ? limit : [...FEW_CONNECTIONS, ...limit]
}
