import fs from 'node:fs'
import path from 'node:path'
import {err, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {counted} from '../../domain/text/lines.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {formatSize} from '../../domain/text/size.js'
import type {Autopilot} from '../autopilot.js'
import {withCleanup, type Async, type Payload, type Stream} from '../catalog/payload.js'
import type {Restored, RestoreFailure, RestorePlan, Restorer, RestoreRequest} from '../catalog/restorer.js'
import {shortBackupId, UNSIGNED} from '../catalog/selection.js'
import {isWithin} from '../programs/compose-project.js'
import type {Programs} from '../programs/program.js'
import {absoluteName, listTar, unpackingProgram, type ArchivedFile} from '../programs/tar.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {AutopilotState} from '../state/state.js'
import {disksOf} from './mounts.js'
import type {ServiceFiles} from './kind.js'
import {scopeOf, tarOfPart, withLocalCopy, type Scope} from './restore-part.js'
import {discardFolder, emptyFolder, unlockFiles} from './temporary.js'
import {foreignFile, isReplicaAtFault, pipeInto, tryFiles} from './unpack.js'

/** The JSON output of a file restore. */
export interface RestoredFiles {
  readonly service: string
  readonly backup: string
  readonly time: string
  /** Origin of a backup that belongs to something else: `another computer (attic)`. */
  readonly from?: string
  /** Folder with the restored files. After a restore in place, it is `path`, or `/` if everything was restored. */
  readonly target: string
  /** The only file or folder that was restored. `files` and `sizeBytes` describe it. */
  readonly path?: string
  readonly files?: number
  readonly sizeBytes?: number
}

interface Context {
  readonly service: ServiceSettings
  readonly files: ServiceFiles
  readonly programs: Programs
  readonly state: AutopilotState
}

type Wanted = Pick<RestoreRequest, 'backup' | 'part'>

/** Restores a service that is backed up as files, from any destination. */
export function fileRestorer(service: ServiceSettings, files: ServiceFiles, autopilot: Autopilot): Restorer {
  const context = {service, files, programs: autopilot.programs, state: autopilot.state}
  // Plugins and virtual machines take their files back only as a whole.
  const isIndivisible = files.putBack !== undefined || files.afterRestore !== undefined
  return {
    capabilities: {
      toFolder: true,
      asNewGuest: false,
      hasFiles: true,
      ...(!isIndivisible && {partInPlace: true}),
      ...defined({notInPlace: files.onlyCopies}),
    },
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

function planOf(service: ServiceSettings, request: RestoreRequest): RestorePlan {
  const {backup, part, target} = request
  const preview = resultOf(service, request)
  const id = shortBackupId(backup.id)
  if (target !== undefined) return {preview, text: `would restore ${id} to ${target}`, warnings: []}
  const originals = `${part?.path ?? `the files of ${service.name}`} on ${service.host?.destination ?? 'this computer'}`
  const origin = backup.from === undefined ? '' : ` from ${backup.from}`
  const amount = part === undefined ? '' : `${counted(part.files, 'file')} (${formatSize(part.sizeBytes)}) from `
  return {
    preview,
    text: `would restore ${amount}${id} over ${originals}`,
    warnings:
      part === undefined ? [] : [`the restore does not stop ${service.name}; stop it first if it uses these files`],
    confirmation: {question: `Overwrite ${originals} with the backup ${id}${origin}?`},
  }
}

function resultOf({name}: ServiceSettings, {backup: {from, id, time}, part, target}: RestoreRequest): RestoredFiles {
  return {
    service: name,
    backup: id,
    time: new Date(time).toISOString(),
    ...defined({from, path: part?.path}),
    target: target ?? part?.path ?? '/',
    ...defined({files: part?.files, sizeBytes: part?.sizeBytes}),
  }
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

function checkInPlace(context: Context, {backup, isNamed, part}: RestoreRequest): Async<void> {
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

    if (part !== undefined) yield* scopeOf(part.path, yield* await rootsOf(context), service, programs)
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
  const {backup, part, target} = request
  return safeTry(async function* () {
    // A recorded restore may run long after it was planned.
    yield* checkRequest(context, request)
    const payload = yield* request.open()
    if (target === undefined) yield* restoreInPlace(context, payload, request)
    else yield* extract(payload, {backup}, target, programs).mapErr((failed) => withSalvageHint(failed, target))

    const onlyPath = service.paths.length === 1 ? service.paths[0]! : ''
    const where = target === undefined ? '' : ` to ${path.join(target, onlyPath)}`
    const id = shortBackupId(backup.id)
    const what = part === undefined ? id : `${part.path} from ${id}`
    return ok({...resultOf(service, request), summary: `${service.name}: restored ${what}${where}`})
  })
}

/** Restores files with their full paths below a folder on this machine. Fails with `check-failed` if they are damaged. */
export function extract(payload: Payload, {backup, part}: Wanted, folder: string, programs: Programs): Async<void> {
  return safeTry(async function* () {
    const wasEmpty = isEmptyOrNew(folder)
    yield* tryFiles(`create ${folder}`, () => fs.mkdirSync(folder, {recursive: true, mode: 0o700}))
    if (payload.snapshot?.files !== undefined) return payload.snapshot.files.extract(folder, part?.path)

    const stream = yield* tarOfPart(payload, backup.id, part)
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

function restoreInPlace(context: Context, payload: Payload, wanted: Wanted): Async<void> {
  const {backup} = wanted
  const {files, programs, service} = context
  return safeTry(async function* () {
    if (files.beforeRestore !== undefined) yield* await files.beforeRestore(service, programs)
    if (files.putBack === undefined) {
      yield* overwrite(context, payload, wanted)
    } else {
      const folder = yield* emptyFolder(`restore-${path.basename(backup.run)}`, service.name, programs)
      const restored = extract(payload, {backup}, folder, programs).andThen(() =>
        new ResultAsync(files.putBack!(service, folder, programs)).mapErr(asPartial),
      )
      yield* withCleanup(restored, () => discardFolder(folder, programs))
    }

    if (files.afterRestore !== undefined) yield* await files.afterRestore(service, programs)
    return ok()
  })
}

/** Overwrites the original files, but only after all of their data has been read and checked. */
function overwrite(context: Context, payload: Payload, {backup, part}: Wanted): Async<void> {
  const {programs, service} = context
  return safeTry(async function* () {
    const roots = yield* await rootsOf(context)
    const scope = yield* part === undefined
      ? okAsync({roots, missing: []})
      : scopeOf(part.path, roots, service, programs)
    if (payload.snapshot?.files !== undefined) {
      const write = yield* payload.snapshot.files.prepareOverwrite(scope.roots, part?.path)
      return write().mapErr(asPartial)
    }

    const unpack = (stream: Stream): Async<void> =>
      guardPaths(context, stream, scope, part?.path).andThen((parents) =>
        pipeInto(stream, unpackingProgram('/', service.host, parents), programs).mapErr(asPartial),
      )
    const stream = yield* tarOfPart(payload, backup.id, part)
    return part === undefined ? unpack(stream) : withLocalCopy(stream, part, context, unpack)
  })
}

/**
 * Fails with `refused` if extracting an archive would write outside of the roots. Returns the archive's directories above the roots.
 * tar would reset their owner and mode, and replace them if they are symbolic links.
 * @param expected a path that the archive must contain
 */
function guardPaths(
  {files, service}: Context,
  stream: Stream,
  {missing, roots}: Scope,
  expected: string | undefined,
): Async<string[]> {
  return safeTry(async function* () {
    const found: {outside?: string | undefined; hasExpected?: boolean} = {}
    const parents = new Set<string>()
    yield* stream.read((bytes) =>
      listTar(bytes, (file) => {
        found.outside ??= escapingName(file, roots)
        found.hasExpected ||= expected === undefined || isWithin(file.path, expected)
        if (file.type === 'directory' && isAbove(file.path, roots)) parents.add(file.path)
      }),
    )
    if (found.outside !== undefined) return err(foreignFile(found.outside, service.name, files.foreignHint?.(service)))
    if (expected !== undefined && found.hasExpected !== true) return fail('not-found', `the backup has no ${expected}`)
    // tar would create such a folder with the wrong owner and mode.
    const unknown = missing.find((folder) => !parents.has(folder))
    if (unknown !== undefined)
      return fail('refused', `${unknown} no longer exists`, {hint: `Restore it too: --path ${shellWord(unknown)}`})
    return ok([...parents].filter((folder) => !missing.includes(folder)))
  })
}

function isAbove(folder: string, roots: readonly string[]): boolean {
  return roots.some((root) => isWithin(root, folder)) && !roots.some((root) => isWithin(folder, root))
}

function escapingName({link, path: name, type}: ArchivedFile, roots: readonly string[]): string | undefined {
  // A hard link to a file outside of the roots would let a later entry write to that file.
  const names = type === 'link' && link !== undefined ? [name, absoluteName(link)] : [name]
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
