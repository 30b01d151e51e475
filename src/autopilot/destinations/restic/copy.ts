import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {ignoreFailure} from '../../../domain/minor-failure.js'
import type {Payload} from '../../core/drivers/payload.js'
import {isLoginFor} from '../../core/programs/environment.js'
import {resticReports, shortId} from '../../core/programs/restic-messages.js'
import {drain} from '../../core/programs/streams.js'
import type {ResticLogin} from './login.js'
import type {ResticSnapshot} from './read.js'
import {READ_CONFIG} from './repository.js'
import type {Restic} from './restic.js'
import {isSftp, SFTP_ARGS_SINCE} from './sftp.js'
import {snapshotIdentity, type SnapshotRecord} from './snapshots.js'
import type {WriteContext} from './write.js'

interface Copy {
  readonly record: SnapshotRecord
  /** True if the destination already had the snapshot, so that restic copied nothing. */
  readonly wasPresent: boolean
}

/**
 * Copies a snapshot to another repository with `restic copy`, which preserves its signature, and returns the copy.
 * Returns undefined if the backup is not a restic snapshot, or if the credentials of the two repositories conflict.
 * Fails with `config-invalid` if the two repositories are the same, and with `task-failed` if no copy appears. Also
 * returns the failures of `Restic.run`.
 */
export function copySnapshot(
  writing: WriteContext,
  {snapshot, stream}: Payload,
): ResultAsync<Copy | undefined, Failure> {
  return safeTry(async function* () {
    if (snapshot === undefined || !('record' in snapshot)) return ok(undefined)

    const {checkNotRepacked, record: original, restic: source} = snapshot as ResticSnapshot
    const {repository, transferOptions, uncommitted} = writing
    const variables = sourceVariables(source.login, repository.restic.login)
    if (variables === undefined) return ok(undefined)

    const existing = yield* repository.recentSnapshots()
    if (existing.some(({id}) => id === original.id)) {
      return fail('config-invalid', `${repository.name} holds the original backup, so it cannot also hold the copy`)
    }

    // Remove earlier copies of this snapshot first. They may be damaged or forged, yet restic would see them and skip
    // copying.
    const similar = existing.filter((other) => isSimilar(other, original))
    const forgotten = await repository.forget(similar.map(({id}) => id))
    ignoreFailure(forgotten, 'an append-only server refuses this, so the copy is verified later')

    yield* checkSshKeys(source, repository.restic)
    // A lock on the source would block its backups until the copy ends.
    const copied = await repository.restic.run(['copy', '--no-lock', ...transferOptions, original.id], {variables})
    if (copied.isErr()) {
      if (checkNotRepacked !== undefined && copied.error.kind !== 'no-capacity') yield* checkNotRepacked()

      // `restic copy` does not say whether damaged data is in the source or the target repository. Find out by reading
      // the source backup, which also records any damage in it.
      const lacksData = resticReports(copied.error, 'unreadable') || resticReports(copied.error, 'file-gone')
      if (stream !== undefined && lacksData) yield* stream.read(drain)
      return err(copied.error)
    }

    const copy = (yield* repository.snapshots()).find((other) => snapshotIdentity(other) === snapshotIdentity(original))
    if (copy === undefined) return fail('task-failed', `${repository.name} has no copy of ${original.id}`)

    uncommitted.add(copy.id)
    return ok({record: copy, wasPresent: !copied.value.includes(`snapshot ${shortId(copy.id)} saved`)})
  })
}

/**
 * Logs in to each of two SFTP servers by itself, if restic is too old to take ssh options for both. A refused key then
 * fails here, and not in `restic copy`, whose ssh would go on to try passwords. Fails like `Restic.run`.
 */
export function checkSshKeys(source: Restic, destination: Restic): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const areBothSftp = [source, destination].every(({login}) => isSftp(login['RESTIC_REPOSITORY'] ?? ''))
    if (!areBothSftp || (await destination.isAtLeast(SFTP_ARGS_SINCE))) return ok()

    yield* source.run(READ_CONFIG)
    yield* destination.run(READ_CONFIG)
    return ok()
  })
}

/**
 * True if `restic copy` would treat a snapshot as an existing copy of `original`, and so copy nothing. That happens if
 * it has the same contents and time, and no extra tags.
 */
function isSimilar({tags = [], time, tree}: SnapshotRecord, original: SnapshotRecord): boolean {
  const hasOnlyKnownTags = tags.every((tag) => original.tags?.includes(tag))
  return tree === original.tree && Date.parse(time) === Date.parse(original.time) && hasOnlyKnownTags
}

/**
 * Returns the environment variables for the source repository of `restic copy`. Source and destination share one
 * environment. Returns undefined if their variables conflict, or if credentials would leak to the wrong server.
 */
export function sourceVariables(source: ResticLogin, destination: ResticLogin): ResticLogin | undefined {
  const {RESTIC_PASSWORD: password = '', RESTIC_REPOSITORY: address = '', ...others} = source
  const hasConflict = Object.entries(others).some(([name, value]) => name in destination && destination[name] !== value)
  if (hasConflict || wouldReceive(source, destination) || wouldReceive(destination, source)) return undefined
  return {...others, RESTIC_FROM_PASSWORD: password, RESTIC_FROM_REPOSITORY: address}
}

function wouldReceive(own: ResticLogin, other: ResticLogin): boolean {
  return Object.keys(other).some((name) => !(name in own) && isLoginFor(own['RESTIC_REPOSITORY'] ?? '', name))
}
