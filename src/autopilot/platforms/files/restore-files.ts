import fs from 'node:fs'
import path from 'node:path'
import {err, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {homelab, joinProse, prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {shellWord} from '../../../domain/text/shell-words.js'
import {formatSize} from '../../../domain/text/size.js'
import {shortBackupId, UNSIGNED} from '../../backup/catalog/selection.js'
import {commonTree} from '../../backup/changes/paths.js'
import {isExternalBackup} from '../../backup/external.js'
import type {Autopilot} from '../../core/autopilot.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {withCleanup, type Payload} from '../../core/drivers/payload.js'
import type {RestoreResult, RestoreFailure, RestorePlan, Restorer, RestoreRequest} from '../../core/drivers/restorer.js'
import {isLossy, plainPart} from '../../core/programs/file-names.js'
import {isWithin, overlaps} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {checkTar} from '../../core/programs/system.js'
import {unpackingProgram} from '../../core/programs/tar.js'
import {isHostFolder, parseHostFolder, resolveTarget} from '../../core/settings/host-folder.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {DUMPS} from '../databases/manifest.js'
import {storedFolders} from './confinement/confinement.js'
import {checkFolderSpace, isDiskFull} from './folder-space.js'
import {changedDatabases, isWritten, newerDatabaseText, storedDatabases} from './in-place/ages.js'
import {findMissing, missingText, restoreMissing} from './in-place/missing.js'
import {withPreview} from './in-place/preview.js'
import {reportOf, type RestoreEffects, type InPlaceReport} from './in-place/report.js'
import {restoreFiles} from './in-place/restore.js'
import {remediesFor} from './in-place/skipped.js'
import {restorableOf, rootsOf, type Context} from './in-place/steps.js'
import {checkOutsideStores} from './in-place/stores.js'
import {innermost, rebase} from './in-place/tree.js'
import {otherVersionLines} from './in-place/unchanged.js'
import {lastRestore, undoRestore} from './in-place/undo.js'
import type {ServiceFiles} from './kind.js'
import {checkDisks} from './mounts.js'
import {listPacked, tarOfPart} from './restore-part.js'
import {checkHostFolder, isInContainerMount, restoreToHost} from './restore-to-host.js'
import {discardFolder, emptyFolder, unlockFiles} from './temporary.js'
import {foreignFile, isReplicaAtFault, pipeInto, tryFiles} from './unpack.js'
import {checkUsualDisks} from './usual-disk.js'

/** The JSON output of a file restore. */
export interface RestoredFiles extends InPlaceReport {
  readonly service: string
  readonly backup: string
  readonly time: string
  /** The backup's origin, if it belongs to another service or machine. For example: `another computer (attic)`. */
  readonly from?: string
  /**
   * Where the files were restored to. For an in-place restore, this is the path of the restored file or folder, or `/`
   * if everything was restored. Absent if only missing files were put back.
   */
  readonly target?: string
  /**
   * The path of the restored file or folder, if the restore was limited to one. `files` and `sizeBytes` then count only
   * that path.
   */
  readonly path?: string
  readonly files?: number
  readonly sizeBytes?: number
  /**
   * The folder that holds the restored database dumps. Set only if the files were restored to a separate folder instead
   * of in place.
   */
  readonly dumps?: string
  /** The folders and volumes that a recovery or a rollback has left as they were. */
  readonly kept?: readonly string[]
  /** ID of the restore that was undone. */
  readonly undone?: string
  /** Set if an in-place restore found that everything already matched the backup. */
  readonly unchanged?: true
}

type Wanted = Pick<RestoreRequest, 'backup' | 'part'>

/** Restores a service that is backed up as files, from any destination. */
export function fileRestorer(service: ServiceSettings, files: ServiceFiles, autopilot: Autopilot): Restorer {
  const context = {service, files, autopilot}
  // Plugin services and VMs can be restored in place only as a whole, not file by file.
  const isIndivisible = files.putBack !== undefined || files.afterRestore !== undefined
  return {
    capabilities: {
      toFolder: true,
      asNewGuest: false,
      hasFiles: true,
      ...(!isIndivisible && {partInPlace: true}),
      ...(files.prepareRestore !== undefined && {startsService: true}),
    },
    planRestore: (request) => plan(withOneLookup(context), request),
    ...(files.putBack === undefined && {lastRestore: () => lastRestore(context)}),
    restore: (request) =>
      restore(context, request).mapErr((failed) =>
        autopilot.signal.aborted ? interruption(service, request, failed) : failed,
      ),
  }
}

/**
 * Deletes the contents of a folder. The folder itself stays, because a disk may be mounted there. Fails like
 * `tryFiles`.
 */
export function clearFolder(folder: string, programs: Programs): ResultAsync<void, Failure> {
  return tryFiles(`clear ${folder}`, async () => {
    // `restoreToHost` cleans up after itself, and the container could have made the folder a link since.
    if (!fs.existsSync(folder) || (await isInContainerMount(folder, programs))) return

    await unlockFiles(fs.realpathSync(folder), programs)
    for (const name of fs.readdirSync(folder)) fs.rmSync(path.join(folder, name), {force: true, recursive: true})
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

function plan(context: Context, request: RestoreRequest): ResultAsync<RestorePlan, Failure> {
  return checkRequest(context, request)
    .andThen(() => checkTarget(context, request))
    .andThen(() =>
      request.missing === undefined
        ? withPreview(planOf(context, request), context, request)
        : planMissing(context, request),
    )
}

/** Lets the steps of one plan share one lookup of the service's folders. The restore itself looks again at each step. */
function withOneLookup(context: Context): Context {
  if (context.files.restorable === undefined) return context

  let folders: Promise<Result<readonly string[], Failure>> | undefined
  const restorable = () => (folders ??= Promise.resolve(restorableOf(context)))
  return {...context, files: {...context.files, restorable}}
}

function planOf({files, service}: Context, request: RestoreRequest): RestorePlan {
  const {backup, part, target, undo} = request
  const preview = resultOf(service, request)
  const id = shortBackupId(backup.id)
  if (target !== undefined) {
    const label = part === undefined ? id : `${part.path} from ${id}`
    return {preview, text: `would restore ${label} to ${target}`, warnings: []}
  }

  const originals = `${part?.path ?? `the files of ${service.name}`} on ${service.host?.destination ?? 'this machine'}`
  const isStopped =
    part === undefined && (files.prepareRestore ?? files.stop ?? files.beforeRestore ?? files.putBack) !== undefined
  const warnings = isStopped ? [] : [`the restore does not stop ${service.name}; stop it first if it uses these files`]
  if (undo !== undefined) {
    const text = `would undo the restore ${undo}: move ${originals} aside, and put the previous files back`
    return {preview, text, warnings, confirmation: {question: `Undo the restore of ${id}?`}}
  }

  const origin = backup.from === undefined ? '' : ` from ${backup.from}`
  const amount = part === undefined ? '' : `${counted(part.files, 'file')} (${formatSize(part.sizeBytes)}) from `
  return {
    preview,
    text: `would restore ${amount}${id} over ${originals}${files.putBack === undefined ? ', and move newer files aside' : ''}`,
    warnings: part === undefined && files.inPlaceWarning !== undefined ? [files.inPlaceWarning] : warnings,
    confirmation: {question: `Overwrite ${originals} with the backup ${id}${origin}?`},
  }
}

function planMissing(context: Context, request: RestoreRequest): ResultAsync<RestorePlan, Failure> {
  return safeTry(async function* () {
    const {entries, missing, refilled} = yield* findMissing(context, request)
    const danger = yield* newerDatabaseWarning(context, request, refilled)
    const command = homelab`autopilot restore ${context.service.name} --in-place --backup ${shortBackupId(request.backup.id)}`
    const alternative = prose`To restore the database too: ${command}`
    const question = 'Put the older files back beside the newer database?'
    return ok({
      preview: {...resultOf(context.service, request), missing},
      text: missingText(missing, request.backup, 'would put back'),
      warnings: compact([...missing.problems, danger && prose`${danger}. ${alternative}`]),
      missing,
      missingEntries: entries,
      ...(danger && {confirmation: {question, alternative}}),
    })
  })
}

/** Returns a warning if a folder that the application writes to is refilled beside a database that has changed. */
function newerDatabaseWarning(
  context: Context,
  {backup}: RestoreRequest,
  refilled: readonly string[],
): ResultAsync<string | undefined, Failure> {
  const {autopilot, service} = context
  const folder = refilled.find((path) => isWritten(path, {backup, service}))
  return safeTry(async function* () {
    if (folder === undefined) return ok(undefined)

    const roots = yield* rootsOf(context, backup)
    const stored = storedDatabases(backup, yield* listPacked(autopilot, service, backup))
    const databases = stored.filter((database) => innermost(database.path, roots) !== undefined)
    const locate = (file: string): string => {
      const root = innermost(file, roots)!
      return rebase(file, root, roots.get(root)!)
    }

    const [changed] = yield* changedDatabases({autopilot, backup, service}, databases, locate)
    return ok(changed && newerDatabaseText(changed, folder))
  })
}

function resultOf({name}: ServiceSettings, request: RestoreRequest): RestoredFiles {
  const {
    backup: {from, id, time},
    part,
    target,
    undo,
  } = request
  return {
    service: name,
    backup: id,
    time: new Date(time).toISOString(),
    ...defined({from, path: part?.path}),
    ...(request.missing === undefined && {target: target ?? part?.path ?? '/'}),
    ...defined({files: part?.files, sizeBytes: part?.sizeBytes, undone: undo, kept: request.selection?.kept}),
  }
}

function checkRequest(context: Context, request: RestoreRequest): ResultAsync<void, Failure> {
  const {backup, inPlace, isResumed, missing, target} = request
  const {programs} = context.autopilot
  if (target === undefined) programs.view?.cover(storedFolders(backup))
  else if (!isHostFolder(target)) programs.viewOn(undefined)?.coverTarget(target)

  return safeTry(async function* () {
    if (target === undefined && !inPlace && missing === undefined) {
      return fail('usage', 'missing target for the restore', {
        hint: 'Use --to DIR to restore to a folder, or --in-place to overwrite the originals',
      })
    }

    if (target === undefined) {
      yield* checkInPlace(context, request)
    } else if (!isResumed && !isHostFolder(target) && !isEmptyOrNew(target)) {
      return fail('already-exists', `${target} is not an empty folder`, {hint: 'Choose a new folder'})
    }

    return ok()
  })
}

/** Checks that the folder of a request, if it has one, can take the files. */
function checkTarget({autopilot: {programs}, service}: Context, request: RestoreRequest): ResultAsync<void, Failure> {
  const {target} = request
  if (target === undefined) return okAsync()

  const remote = parseHostFolder(target)
  if (remote === undefined) return checkFolderSpace({host: undefined, programs}, target, request)

  const site = {...service, host: service.host, programs}
  return checkHostFolder(site, remote.folder, request).andThen((folder) => checkFolderSpace(site, folder, request))
}

function checkInPlace(context: Context, request: RestoreRequest): ResultAsync<void, Failure> {
  const {backup, isNamed, missing, part, undo} = request
  const {autopilot, files, service} = context
  const {programs} = autopilot
  return safeTry(async function* () {
    if (files.checkInPlace !== undefined) yield* await files.checkInPlace(service, programs)

    const roots = await restorableOf(context).unwrapOr([])
    yield* checkDisks(service.host, roots, programs)
    yield* checkUsualDisks(context, request, roots)
    if (part !== undefined && undo === undefined && isLossy(part.path)) {
      return fail('refused', `cannot restore ${part.path} in place: the backup's file list lacks its exact name`, {
        hint: `Restore the folder ${plainPart(part.path)} instead, or use --to DIR`,
      })
    }

    const chosen = missing ?? (part === undefined ? [] : [part.path])
    if (chosen.length > 0) {
      const hint = `To restore all of ${service.name}, use --in-place without --path`
      const current = yield* rootsOf(context, backup).mapErr((failed) => ({...failed, hint}))
      for (const file of chosen) {
        if (file === '/') continue

        yield* checkPart(context, backup, file, [...current.keys()])
        if (undo === undefined) yield* checkOutsideStores(context, backup, file, current)
      }
    }

    const {from, id, isUnauthenticated} = backup
    if (isNamed || (from === undefined && !isUnauthenticated)) return ok()
    return fail(
      'refused',
      from === undefined
        ? `${id} ${UNSIGNED}`
        : `the only backups of ${service.name} came from ${from}, so they may belong to a different service`,
      {
        hint: `To use the newest of those backups: ${missing === undefined ? '--in-place ' : ''}--backup ${shellWord(shortBackupId(id))}`,
      },
    )
  })
}

/**
 * Checks the path requested for a partial restore. Fails with `refused` unless the path is inside one of the service's
 * folders, or contains one.
 */
function checkPart(
  context: Context,
  backup: RestoreRequest['backup'],
  chosen: string,
  roots: readonly string[],
): Result<void, Failure> {
  if (isWithin(chosen, METADATA_FOLDER)) {
    return fail(
      'refused',
      `cannot restore ${chosen} in place: it exists only in the backup, and has no original location`,
      {hint: 'Restore it to another folder with --to DIR'},
    )
  }

  const isRelated = roots.some((root) => overlaps(chosen, root))
  return isRelated ? ok() : err(foreignFile(chosen, context.service.name, remediesFor(context, backup)))
}

function restore(context: Context, request: RestoreRequest): ResultAsync<RestoreResult & RestoredFiles, Failure> {
  const {service} = context
  const {backup, part, target, undo} = request
  const result = resultOf(service, request)
  const id = shortBackupId(backup.id)
  const backupLabel = part === undefined ? id : `${part.path} from ${id}`
  const done =
    undo === undefined
      ? `${service.name}: restored ${backupLabel}`
      : `${service.name}: undid the restore of ${backupLabel}`
  return safeTry(async function* () {
    // Validate the restore request again, because a queued or resumed restore may run long after it was planned.
    yield* checkRequest(context, request)
    if (request.missing !== undefined) {
      const missing = yield* restoreMissing(context, request)
      const {differing, folders, moved = 0, problems, tidied} = missing
      const isSame = folders.length + problems.length + differing + moved === 0 && !tidied
      const advice = isSame ? await otherVersionLines(context, request) : []
      const summary = joinProse([prose`${service.name}: ${missingText(missing, backup, 'put back')}`, ...advice], '\n')
      return ok({...result, missing, summary, warnings: missing.problems})
    }

    if (target === undefined) {
      const outcome = yield* restoreInPlace(context, request)
      const {lines = [], ...details} = outcome === undefined ? {} : reportOf(outcome, service)
      if (outcome?.isUnchanged) {
        const same = `${service.name}: nothing changed, because ${part?.path ?? 'every file'} already matches the backup ${id}`
        const summary = joinProse([same, ...(await otherVersionLines(context, request))], '\n')
        return ok({...result, ...details, unchanged: true as const, summary})
      }

      const headline = outcome?.problems?.length ? `${service.name}: restored only part of ${backupLabel}` : done
      return ok({...result, ...details, summary: joinProse([headline, ...lines], '\n')})
    }

    const {folder, hasDumps} = yield* restoreToFolder(context, target, request)
    const inner = part === undefined ? storedFolder(service, backup) : path.basename(part.path)
    const summary = `${done} to ${path.join(folder, inner)}`
    if (!hasDumps) return ok({...result, summary})

    const dumps = path.join(folder, METADATA_FOLDER, DUMPS)
    return ok({...result, dumps, summary: `${summary}\nthe database dumps are in ${dumps}`})
  })
}

function restoreToFolder(
  context: Context,
  target: string,
  request: RestoreRequest,
): ResultAsync<{readonly folder: string; readonly hasDumps: boolean}, Failure> {
  const {programs} = context.autopilot
  const site = {...context.service, host: context.service.host, programs, service: context.service.name}
  const remote = parseHostFolder(target)
  return safeTry(async function* () {
    if (remote !== undefined) {
      // The service may have moved to another host since an interrupted restore began.
      yield* resolveTarget(target, context.service.host, '/')
      const {folder, hasDumps} = yield* restoreToHost(site, remote.folder, request)
      return ok({folder: `${remote.host}:${folder}`, hasDumps})
    }

    if (await isInContainerMount(target, programs)) return restoreToHost({...site, host: undefined}, target, request)

    const wasEmpty = isEmptyOrNew(target)
    const payload = yield* request.open()
    const extracted = await extract(payload, {backup: request.backup}, target, programs)
    if (extracted.isOk()) {
      const dumps = path.join(target, METADATA_FOLDER, DUMPS)
      return ok({folder: target, hasDumps: fs.existsSync(dumps) && !isEmptyOrNew(dumps)})
    }

    const mayClear = wasEmpty && extracted.error.kind !== 'check-failed'
    if (mayClear && (await isDiskFull({host: undefined, programs}, target))) {
      yield* clearFolder(target, programs)
      return fail('no-capacity', `the disk of ${target} filled up, so the restored files were deleted again`, {
        hint: 'Choose a folder on a larger disk, or restore fewer files with --path',
      })
    }

    return err(withSalvageHint(extracted.error, target))
  })
}

/** Returns the folder of a backup that holds the files of the service, or '' if there is no single one. */
function storedFolder({isRemoved, paths}: ServiceSettings, backup: RestoreRequest['backup']): string {
  // restic stores the files of `restic backup photos` without their parent folders.
  if (isExternalBackup(backup)) return ''
  if (!isRemoved) return paths.length === 1 ? paths[0]! : ''

  const stored = (backup.components ?? []).flatMap((component) => component.paths ?? component.name)
  const folder = commonTree(stored.filter((name) => path.isAbsolute(name) && !isWithin(name, METADATA_FOLDER)))
  return folder === '/' ? '' : folder
}

/** Restores files with their full paths below a folder on this machine. Fails with `check-failed` if they are damaged. */
export function extract(
  payload: Payload,
  {backup, part}: Wanted,
  folder: string,
  programs: Programs,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const wasEmpty = isEmptyOrNew(folder)
    yield* tryFiles(`create ${folder}`, () => fs.mkdirSync(folder, {recursive: true, mode: 0o700}))
    if (payload.snapshot?.files !== undefined) return payload.snapshot.files.extract(folder, part && [part.path])

    const stream = yield* tarOfPart(payload, backup.id, part)
    const unpacked = await pipeInto(stream, unpackingProgram(fs.realpathSync(folder), undefined), programs)
    // restic verifies data before it outputs it, but other backup formats may be verified only at the end. If that
    // verification fails, the files extracted so far cannot be trusted.
    const isUntrusted = unpacked.isErr() && isReplicaAtFault(unpacked.error) && payload.snapshot === undefined
    if (isUntrusted && wasEmpty) {
      warnOnFailure(await clearFolder(folder, programs), `delete the unverified files in ${folder}`, programs)
    }

    // Another tar only complains about an option.
    if (unpacked.isErr()) yield* await checkTar(programs)
    return unpacked
  })
}

function withSalvageHint(failed: Failure, folder: string): Failure {
  if (failed.kind !== 'check-failed' || isEmptyOrNew(folder)) return failed
  return {...failed, hint: `The readable data was restored to ${folder}, but some files are incomplete`}
}

function restoreInPlace(context: Context, request: RestoreRequest): ResultAsync<RestoreEffects | undefined, Failure> {
  const {backup, undo} = request
  const {autopilot, files, service} = context
  const {programs} = autopilot
  if (undo !== undefined) return undoRestore(context, undo)
  return safeTry(async function* () {
    const payload = yield* request.open()
    if (files.beforeRestore !== undefined) yield* await files.beforeRestore(service, programs)
    if (files.putBack === undefined) return restoreFiles(context, payload, request)

    const folder = yield* emptyFolder(`restore-${path.basename(backup.run)}`, service.name, autopilot, backup)
    const restored = extract(payload, {backup}, folder, programs).andThen(() =>
      new ResultAsync(files.putBack!(service, folder, programs)).mapErr(asPartial),
    )
    yield* withCleanup(restored, () => discardFolder(folder, programs))
    return ok(undefined)
  })
}

function asPartial(failed: Failure): RestoreFailure {
  return {...failed, isPartial: true}
}

function interruption({name}: ServiceSettings, {target}: RestoreRequest, {isPartial}: RestoreFailure): RestoreFailure {
  const interrupted = failure('interrupted', `interrupted; ${name} may be only partly restored`, {
    hint:
      target === undefined || isHostFolder(target)
        ? 'To complete the restore, run the same command again'
        : `To complete the restore, delete ${target} and run the same command again`,
  })
  return {...interrupted, ...defined({isPartial})}
}
