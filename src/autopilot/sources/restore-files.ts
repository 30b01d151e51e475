import fs from 'node:fs'
import path from 'node:path'
import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {shellWord} from '../../domain/text/shell-words.js'
import type {Autopilot} from '../autopilot.js'
import {withCleanup, type Async, type Payload, type Stream} from '../catalog/payload.js'
import type {Restored, RestoreFailure, RestorePlan, Restorer, RestoreRequest} from '../catalog/restorer.js'
import {UNSIGNED, type Backup} from '../catalog/selection.js'
import {isWithin} from '../programs/compose-project.js'
import type {Programs} from '../programs/program.js'
import {listTar, unpackingProgram, type ArchivedFile} from '../programs/tar.js'
import type {ServiceSettings} from '../settings/settings.js'
import {disksOf} from './mounts.js'
import type {ServiceFiles} from './kind.js'
import {discardFolder, emptyFolder, unlockFiles} from './temporary.js'
import {foreignFile, isReplicaAtFault, pipeInto, tarOf, tryFiles} from './unpack.js'

/** The JSON output of a file restore. */
export interface RestoredFiles {
  readonly service: string
  readonly backup: string
  readonly time: string
  /** Origin of a backup that belongs to something else: `another computer (attic)`. */
  readonly from?: string
  /** Folder with the restored files, or `/` after a restore in place. */
  readonly target: string
}

interface Context {
  readonly service: ServiceSettings
  readonly files: ServiceFiles
  readonly programs: Programs
}

/** Restores a service that is backed up as files, from any destination. */
export function fileRestorer(service: ServiceSettings, files: ServiceFiles, autopilot: Autopilot): Restorer {
  const context = {service, files, programs: autopilot.programs}
  return {
    capabilities: {toFolder: true, asNewGuest: false, hasFiles: true, ...defined({notInPlace: files.onlyCopies})},
    planRestore: (request) => checkRequest(context, request).map(() => planOf(service, request)),
    restore: (request) =>
      restore(context, request).mapErr((failed) =>
        autopilot.signal.aborted ? interruption(service, request, failed) : failed,
      ),
  }
}

/** Deletes the contents of a folder. The folder itself stays, because a disk may be mounted there. */
export function clearFolder(folder: string, programs: Programs): Async<void> {
  return tryFiles(`clear ${folder}`, async () => {
    await unlockFiles(folder, programs)
    const names = fs.existsSync(folder) ? fs.readdirSync(folder) : []
    for (const name of names) fs.rmSync(path.join(folder, name), {force: true, recursive: true})
  })
}

/** True if nothing exists at a path, or only an empty folder. */
export function isEmptyOrNew(folder: string): boolean {
  try {
    return fs.readdirSync(folder).length === 0
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT'
  }
}

function planOf(service: ServiceSettings, {backup, target}: RestoreRequest): RestorePlan {
  const preview = resultOf(service, backup, target)
  if (target !== undefined) return {preview, text: `would restore ${backup.id} to ${target}`, warnings: []}
  const originals = `the files of ${service.name} on ${service.host?.destination ?? 'this computer'}`
  const origin = backup.from === undefined ? '' : ` from ${backup.from}`
  return {
    preview,
    text: `would restore ${backup.id} over ${originals}`,
    warnings: [],
    confirmation: {question: `Overwrite ${originals} with the backup ${backup.id}${origin}?`},
  }
}

function resultOf({name}: ServiceSettings, {from, id, time}: Backup, target = '/'): RestoredFiles {
  return {service: name, backup: id, time: new Date(time).toISOString(), ...defined({from}), target}
}

function checkRequest(context: Context, request: RestoreRequest): Async<void> {
  const {inPlace, isResumed, target} = request
  return safeTry(async function* () {
    if (target === undefined && !inPlace)
      return fail('usage', 'missing target', {hint: 'Use --to DIR for a copy, or --in-place'})
    if (target === undefined) yield* checkInPlace(context, request)
    else if (!isResumed && !isEmptyOrNew(target))
      return fail('already-exists', `${target} is not an empty folder`, {hint: 'Choose a new folder'})
    return ok()
  })
}

function checkInPlace(context: Context, {backup, isNamed}: RestoreRequest): Async<void> {
  const {files, programs, service} = context
  return safeTry(async function* () {
    if (files.onlyCopies !== undefined) {
      const {hint, reason} = files.onlyCopies
      return fail('not-supported', `cannot restore ${service.name} in place: ${reason}`, {hint})
    }

    if (files.checkInPlace !== undefined) yield* await files.checkInPlace(service, programs)
    const roots = (await rootsOf(context)).unwrapOr([])
    const [unmounted] = (yield* disksOf(service.host, roots, programs)).missing
    if (unmounted !== undefined) {
      return fail('refused', `no disk is mounted in ${unmounted}, although /etc/fstab has one`, {
        hint: `To mount it: mount ${shellWord(unmounted)}. If the disk no longer exists, remove it from /etc/fstab`,
      })
    }

    const {from, id, state} = backup
    if (isNamed || (from === undefined && state !== 'unknown')) return ok()
    return fail('refused', from === undefined ? `${id} ${UNSIGNED}` : `${service.name} has only backups from ${from}`, {
      hint: `To overwrite its files with the newest one: --in-place --backup ${shellWord(id)}`,
    })
  })
}

/** Returns the folders and files that a restore in place may write to. */
function rootsOf({files, programs, service}: Context): Promise<Result<readonly string[], Failure>> {
  return files.restorable?.(service, programs) ?? files.paths(service, programs)
}

function restore(context: Context, request: RestoreRequest): Async<Restored & RestoredFiles> {
  const {programs, service} = context
  const {backup, target} = request
  return safeTry(async function* () {
    // A recorded restore may run long after it was planned.
    yield* checkRequest(context, request)
    const payload = yield* request.open()
    if (target === undefined) yield* restoreInPlace(context, payload, backup)
    else yield* extract(payload, backup, target, programs).mapErr((failed) => withSalvageHint(failed, target))

    const onlyPath = service.paths.length === 1 ? service.paths[0]! : ''
    const where = target === undefined ? '' : ` to ${path.join(target, onlyPath)}`
    return ok({...resultOf(service, backup, target), summary: `${service.name}: restored ${backup.id}${where}`})
  })
}

/** Restores all files below a folder on this machine. */
function extract(payload: Payload, {id}: Backup, folder: string, programs: Programs): Async<void> {
  return safeTry(async function* () {
    const wasEmpty = isEmptyOrNew(folder)
    yield* tryFiles(`create ${folder}`, () => fs.mkdirSync(folder, {recursive: true, mode: 0o700}))
    if (payload.snapshot?.files !== undefined) return payload.snapshot.files.extract(folder)

    const stream = yield* tarOf(payload, id)
    const unpacked = await pipeInto(stream, unpackingProgram(folder, undefined), programs)
    // A snapshot is checked piece by piece. Other streams may only be checked at their end, so their files cannot be trusted.
    const isUntrusted = unpacked.isErr() && isReplicaAtFault(unpacked.error) && payload.snapshot === undefined
    if (isUntrusted && wasEmpty) await clearFolder(folder, programs)
    return unpacked
  })
}

function withSalvageHint(failed: Failure, folder: string): Failure {
  if (failed.kind !== 'check-failed' || isEmptyOrNew(folder)) return failed
  return {...failed, hint: `What could be read is in ${folder}, but some of its files are incomplete`}
}

function restoreInPlace(context: Context, payload: Payload, backup: Backup): Async<void> {
  const {files, programs, service} = context
  return safeTry(async function* () {
    if (files.beforeRestore !== undefined) yield* await files.beforeRestore(service, programs)
    if (files.putBack === undefined) {
      const overwrite = yield* prepareOverwrite(context, payload, backup)
      yield* overwrite().mapErr(asPartial)
    } else {
      const folder = yield* emptyFolder(`restore-${path.basename(backup.run)}`, service.name, programs)
      const restored = extract(payload, backup, folder, programs).andThen(() =>
        new ResultAsync(files.putBack!(service, folder, programs)).mapErr(asPartial),
      )
      yield* withCleanup(restored, () => discardFolder(folder, programs))
    }

    if (files.afterRestore !== undefined) yield* await files.afterRestore(service, programs)
    return ok()
  })
}

/** Reads the entire backup without changing anything, and returns the step that overwrites the original files. */
function prepareOverwrite(context: Context, payload: Payload, {id}: Backup): Async<() => Async<void>> {
  const {programs, service} = context
  return safeTry(async function* () {
    const roots = yield* await rootsOf(context)
    if (payload.snapshot?.files !== undefined) return payload.snapshot.files.prepareOverwrite(roots)

    const stream = yield* tarOf(payload, id)
    const parents = yield* guardPaths(context, stream, roots)
    return ok(() => pipeInto(stream, unpackingProgram('/', service.host, parents), programs))
  })
}

/**
 * Fails with `refused` if extracting an archive would write outside of `roots`. Returns the archive's directories above the roots,
 * which a copy of a restic snapshot contains. tar would reset their owner and mode, and replace them if they are symbolic links.
 */
function guardPaths({files, service}: Context, stream: Stream, roots: readonly string[]): Async<string[]> {
  return safeTry(async function* () {
    const found: {outside?: string | undefined} = {}
    const parents = new Set<string>()
    yield* stream.read((bytes) =>
      listTar(bytes, (file) => {
        found.outside ??= escapingName(file, roots)
        if (file.type === 'directory' && isAbove(file.path, roots)) parents.add(file.path)
      }),
    )
    if (found.outside === undefined) return ok([...parents])
    return err(foreignFile(found.outside, service.name, files.foreignHint?.(service)))
  })
}

function isAbove(folder: string, roots: readonly string[]): boolean {
  return roots.some((root) => isWithin(root, folder)) && !roots.some((root) => isWithin(folder, root))
}

function escapingName({link, path: name, type}: ArchivedFile, roots: readonly string[]): string | undefined {
  // A hard link to a file outside of the roots would let a later entry write to that file.
  const names = type === 'link' && link !== undefined ? [name, `/${link.replace(/^\.?\//, '')}`] : [name]
  const isAllowed = (candidate: string): boolean =>
    type === 'directory' || roots.some((root) => isWithin(candidate, root))
  return names.find((candidate) => candidate.split('/').includes('..') || !isAllowed(candidate))
}

function asPartial(failed: Failure): RestoreFailure {
  return {...failed, isPartial: true}
}

function interruption({name}: ServiceSettings, {target}: RestoreRequest, {isPartial}: RestoreFailure): RestoreFailure {
  const interrupted = failure('interrupted', `interrupted; ${name} may be only partly restored`, {
    hint: `To restore all of it, ${target === undefined ? '' : `delete ${target} and `}run the same command again`,
  })
  return {...interrupted, ...defined({isPartial})}
}
