import {errAsync, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import {warnOnFailure} from '../../../../domain/minor-failure.js'
import {joinProse, prose, type Prose} from '../../../../domain/text/advice.js'
import type {Payload} from '../../../core/drivers/payload.js'
import type {RestoreFailure} from '../../../core/drivers/restorer.js'
import {isWithin} from '../../../core/programs/paths.js'
import {inPhase} from '../../../core/programs/progress.js'
import {drain} from '../../../core/programs/streams.js'
import {toBytes, type ByteString} from '../../../core/programs/tar-format.js'
import {newRunId} from '../../../core/settings/run.js'
import {declaredAsStored} from '../../databases/detect.js'
import {
  installDatabases,
  prepareDatabases,
  waitForServers,
  type LoadedDatabases,
  type StagedDumps,
} from '../../databases/restore.js'
import {readContents, withHostFolder, withSource, type BackupSource} from './contents.js'
import {checkRestore, restoreExactly} from './exact.js'
import {Journal} from './journal.js'
import {planLoading} from './loading.js'
import {countDisplaced, retryHint, undoCommand, type RestoreEffects} from './report.js'
import {claimDataDirectory, removeKept, serverDirectories, siteOf} from './scope.js'
import {isIncluded, type Request} from './skipped.js'
import {checkDatabasesClosed, stepsOf, stopsRunningService, whileStopped, type Context, type Steps} from './steps.js'
import {databaseStoresIn} from './stores.js'
import {innermost} from './tree.js'

const NO_DATABASES: LoadedDatabases = {passed: [], warnings: []}

/**
 * Restores all or some files of a service in place, so that they match a backup exactly. Nothing that runs is
 * stopped, and no file is changed, until the data to restore has been read and verified.
 * Fails with a `RestoreFailure`.
 */
export function restoreFiles(
  context: Context,
  payload: Payload,
  request: Request,
): ResultAsync<RestoreEffects, Failure> {
  const {autopilot, service} = context
  const host = {host: service.host, programs: autopilot.programs}
  return withSource(context, payload, request, (source) =>
    request.part === undefined
      ? withHostFolder(host, service.name, (folder) => restore(context, source, request, folder))
      : restore(context, source, request),
  )
}

/**
 * Restores a service's files in place, at their original paths.
 * @param metadataFolder omit this to restore a single file or folder; the service then keeps running, and no databases
 * are loaded
 */
function restore(
  context: Context,
  source: BackupSource,
  request: Request,
  metadataFolder?: string,
): ResultAsync<RestoreEffects, Failure> {
  const {autopilot, service} = context
  const {programs, timing} = autopilot
  const {host, name} = service
  const {backup, part, selection} = request
  return safeTry(async function* () {
    const contents = yield* readContents(source, name, {host, programs}, metadataFolder)
    const metadata = metadataFolder === undefined ? undefined : {folder: metadataFolder, host}
    const storedPaths = (backup.components ?? [])
      .filter((component) => isIncluded(component))
      .map(({name: path}) => path)
    const journal = new Journal(autopilot, service)
    const unfinished = await journal.interrupted().unwrapOr([])
    const begun = unfinished.filter((earlier) => earlier.part === undefined).flatMap((earlier) => earlier.paths)
    const described = metadata && {metadata, storedPaths, selection, unfinished: begun}
    const steps = withProblems(yield* stepsOf(context, described, backup), name, backup.id)
    if (selection !== undefined && steps.roots.size === 0) {
      // All data is kept, but the containers may be gone.
      yield* steps.stop()
      return ok({
        displaced: [],
        canUndo: false,
        databases: [],
        warnings: yield* steps.start(),
        problems: steps.problems,
        leftStopped: steps.leftStopped,
      })
    }

    const allowed = new Map([...steps.roots].map(([stored, present]) => [toBytes(stored), toBytes(present)]))
    removeKept(contents, steps)

    const dataDirectories: ByteString[] = []
    const pathOf = (stored: string): string | undefined =>
      claimDataDirectory(toBytes(stored), contents, allowed, dataDirectories)
    const search = {paths: [...steps.roots.values()], host: service.host, declared: service.databases}
    const declared = yield* declaredAsStored(search, programs)
    const targets = {pathOf, imageOf: steps.imageOf, declared, selection}
    const databases = metadata && (yield* prepareDatabases(metadata, targets, programs))
    const scoped = yield* siteOf(context, request, {
      allowed,
      contents,
      dataDirectories,
      metadataFolder,
      source,
      kept: steps.kept ?? [],
    })

    const {placement, skipped} = scoped
    const id = newRunId(timing.now(), Math.random)
    const loading = yield* planLoading(databases, dataDirectories, {id, placement, site: scoped.site})
    const site = {...scoped.site, protectedPaths: [...scoped.site.protectedPaths, ...loading.folders]}
    // Load the dumps first if possible, so that the service keeps running if one of them does not load.
    const loadsFirst = steps.stopsService && loading.isOutOfReach

    const paths = [...steps.roots.values()]
    const kept = selection?.kept.filter((path) => paths.some((root) => isWithin(path, root)))
    const attempt = {id, backup, part, paths, kept}
    const description = metadata && (await describeService(context))
    const stores = unfinished.flatMap((earlier) => earlier.stores)
    const warnings: Prose[] = [...skipped]
    let canUndo = stores.length > 0
    let hasChanged = false
    let lacksOwners = false
    const spared = new Set(site.protectedPaths)
    const copied = serverDirectories(request, placement, 'files').filter((path) => !innermost(path, spared))
    const databaseFolders = [...site.dataDirectories, ...copied, ...databaseStoresIn(placement.tree)]
    const checkClosed = (): ResultAsync<void, Failure> => checkDatabasesClosed(site, databaseFolders)
    const replace = (stagedFirst: StagedDumps): ResultAsync<LoadedDatabases, Failure> =>
      safeTry(async function* () {
        yield* checkClosed()
        // Loading can take hours, in which someone may start the server again.
        const loadsNow = !loadsFirst && loading.folders.length > 0
        const staged = loadsNow ? yield* loading.load().andThrough(checkClosed) : stagedFirst

        const exact = restoreExactly({
          site,
          source,
          placement,
          id,
          time: backup.time,
          async onChange(planned) {
            const {exclude, protectedPaths, roots} = site
            const scope = {dataDirectories: site.dataDirectories, exclude, protectedPaths, roots}
            const recorded = await journal.add({...attempt, ...planned, scope, description})
            if (recorded.isErr()) warnings.push(`this restore cannot be undone with --undo: ${recorded.error.message}`)

            stores.push(...planned.stores)
            canUndo = recorded.isOk()
            hasChanged = true
          },
          onLostOwners() {
            lacksOwners = true
          },
        })
        warnings.push(...(yield* exact))
        const installed =
          databases === undefined
            ? NO_DATABASES
            : yield* inPhase('loading databases', () => installDatabases(databases, staged))
        // A starting server must not find the temporary folder in its data directory.
        yield* loading.discard()
        return ok(installed)
      })

    if (steps.stopsService) yield* checkRestore({placement, site})

    // The checksums came from the index, so damage would otherwise be found only after the service has stopped.
    const {index} = source.stream
    if (index !== undefined && (await stopsRunningService(context, steps))) {
      yield* index.only((stored) => placement.tree.has(placement.pathOf(stored) ?? '')).read(drain)
    }

    const startsServers = steps.stopsService && !selection?.staysStopped
    const start = (): ResultAsync<readonly Prose[], Failure> =>
      steps.start().andThrough(() => (startsServers && databases ? waitForServers(databases) : okAsync()))
    const restored = await (loadsFirst ? loading.load() : okAsync<StagedDumps, Failure>(new Map())).andThen((staged) =>
      whileStopped(context, {...steps, start}, () => replace(staged), {
        hasChanged: () => hasChanged,
        isUnfinished: unfinished.length > 0,
      }),
    )
    if (restored.isErr()) {
      warnOnFailure(await loading.discard(), `delete the temporary database folders of ${name}`, autopilot.installation)
    }

    if (restored.isErr()) return errWithUndo(restored.error, canUndo && hasChanged, name)

    warnOnFailure(await journal.complete(), `mark the restore of ${name} as complete`, autopilot.installation)
    const {value: loaded, warnings: started} = restored.value
    const displaced = yield* countDisplaced(site, stores)
    // These steps restore more than files, such as the image versions of containers or the definition of a VM.
    const hasOtherEffects =
      part === undefined && (context.files.prepareRestore ?? context.files.afterRestore) !== undefined
    const isUnchanged = !hasChanged && !hasOtherEffects && stores.length + warnings.length + loaded.passed.length === 0
    warnings.push(...loaded.warnings, ...started)
    const problems = [...(steps.problems ?? []), ...scoped.problems]
    const {leftStopped} = steps
    return ok({displaced, canUndo, isUnchanged, databases: loaded.passed, warnings, problems, lacksOwners, leftStopped})
  })
}

/** Makes a failed start name the skipped data, which is its likely cause. A failure has no warnings that could. */
function withProblems(steps: Steps, service: string, backupId: string): Steps {
  const {problems = []} = steps
  if (problems.length === 0) return steps

  const explain = (failed: Failure): Failure => ({
    ...failed,
    message: `${problems.join('. ')}. Also, ${failed.message}`,
    hint: joinProse(compact([retryHint(service, backupId), failed.hint]), '\n'),
  })
  return {...steps, start: () => steps.start().mapErr(explain)}
}

function errWithUndo(failed: RestoreFailure, canUndo: boolean, service: string): ResultAsync<never, Failure> {
  const undo = prose`To put the previous files back: ${undoCommand(service)}`
  const hint = failed.hint === undefined ? undo : prose`${failed.hint}\n${undo}`
  return errAsync(canUndo ? {...failed, hint} : failed)
}

/**
 * Returns the service's metadata from before the restore. Undoing the restore needs this metadata to start the service
 * again. Returns undefined if the service does not exist.
 */
function describeService({autopilot, files, service}: Context): Promise<[string, string][] | undefined> {
  const described = files.describe?.(service, autopilot.programs) ?? okAsync(new Map<string, string>())
  return described.map((description) => [...description]).unwrapOr(undefined)
}
