import {err, errAsync, ok, okAsync, safeTry} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import {unreadable, type Async, type Payload, type Sink, type Snapshot} from '../../catalog/payload.js'
import type {Damage, FileEntry} from '../../catalog/records.js'
import type {Programs} from '../../programs/program.js'
import {filesInTar} from '../../sources/unpack.js'
import {entryOf, listNodes} from './file-list.js'
import {prepareOverwrite, sparseOption} from './in-place.js'
import {UNREADABLE} from './messages.js'
import type {OpenRepository} from './open.js'
import type {Restic} from './restic.js'
import {contentsOf, FILES, streamFile, type SnapshotRecord} from './snapshots.js'

/** The payload form that this driver offers. Another repository needs both fields to copy the snapshot. */
export interface ResticSnapshot extends Snapshot {
  readonly record: SnapshotRecord
  readonly restic: Restic
}

/** A snapshot that is about to be read. */
export interface Reading extends OpenRepository {
  readonly record: SnapshotRecord
  readonly service: string
  readonly onDamage: (damage: Damage) => void
}

/** Returns the forms in which a snapshot can be read. restic checks every blob against the snapshot's ID. */
export function payloadOf(reading: Reading, programs: Programs): Payload {
  const {record, repository, service} = reading
  const {restic} = repository
  const contents = contentsOf(record, service)
  const read = (sink: Sink): Async<readonly string[]> => dump(reading, sink).map(() => [])
  const snapshot: ResticSnapshot = {record, restic}
  if (contents.format !== FILES) return {snapshot, stream: {...contents, read}}

  const files: Snapshot['files'] = {
    extract: (folder) =>
      sparseOption(restic)
        .andThen((sparse) => restic.run(['restore', record.id, '--target', folder, ...sparse]))
        .map(() => undefined)
        .orElse((failed) => explain(reading, failed, folder)),
    prepareOverwrite: (roots) =>
      prepareOverwrite(roots, {
        service,
        id: record.id,
        restic,
        programs,
        list: (onNode) => listNodes(restic, record.id, onNode).orElse((failed) => explain(reading, failed)),
        read: (sink) =>
          // The names of some extended attributes do not fit into a tar archive.
          dump(reading, sink).orElse((failed) =>
            failed.message.includes('cannot encode header') ? checkAllData(reading) : err(failed),
          ),
      }),
  }
  return {snapshot: {...snapshot, files}, stream: {format: 'tar', read}}
}

/** Lists the files of a snapshot. For a tar stream, this reads all of its data. */
export function listFiles(reading: Reading): Async<readonly FileEntry[]> {
  const {record, repository, service} = reading
  if (contentsOf(record, service).format !== FILES) return filesInTar((sink) => dump(reading, sink))
  const files: FileEntry[] = []

  const listed = listNodes(repository.restic, record.id, (node) => {
    const entry = entryOf(node, record.paths)
    if (entry !== undefined) files.push(entry)
  })
  return listed.map(() => files).orElse((failed) => explain(reading, failed))
}

function dump(reading: Reading, sink: Sink): Async<void> {
  const {record, repository, service} = reading
  const isTree = contentsOf(record, service).format === FILES
  const args = isTree ? ['dump', '--archive=tar', record.id, '/'] : ['dump', record.id, streamFile(service)]
  return repository.restic
    .pipe(args, sink)
    .mapErr(unreadable)
    .andThen(({failure: failed, isSinkFailure}) => {
      if (failed === undefined) return okAsync()
      return isSinkFailure ? errAsync(failed) : explain(reading, failed)
    })
}

function checkAllData({integrity, onDamage, record}: Reading): Async<void> {
  return safeTry(async function* () {
    const damage = yield* integrity.verify(record.id, 'full')
    if (damage === undefined) return ok()
    onDamage(damage)
    return err(failure('check-failed', damage.message))
  }).mapErr(unreadable)
}

/**
 * Decides whether a read failed because of damage, and records the damage.
 * @param target the folder that restic wrote to, which may be at fault instead
 */
function explain({integrity, onDamage, record, repository}: Reading, failed: Failure, target?: string): Async<never> {
  return safeTry(async function* () {
    const isFromRestic = failed.kind === 'task-failed' || failed.kind === 'unreachable'
    if (!isFromRestic || !UNREADABLE.test(failed.message)) {
      // restic has many messages for damage, and they change with each version. Another replica helps whatever they are.
      const isTargetAtFault = target !== undefined && failed.message.includes(`${target}/`)
      return err(isTargetAtFault ? failed : unreadable(failed))
    }

    yield* repository.confirmPresent().mapErr(unreadable)
    const message = `the backup is damaged: ${failed.message}`
    integrity.recordUnreadable(record.id, failed.message)
    onDamage({message})
    return err(unreadable(failure('check-failed', message)))
  })
}
