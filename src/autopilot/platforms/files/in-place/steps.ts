import {err, ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {homelab, prose, type Prose} from '../../../../domain/text/advice.js'
import type {Autopilot} from '../../../core/autopilot.js'
import {isKept} from '../../../core/drivers/path-selection.js'
import type {RestoreFailure} from '../../../core/drivers/restorer.js'
import {isWithin} from '../../../core/programs/paths.js'
import {inPhase} from '../../../core/programs/progress.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {includedMounts, replacedVolumes} from '../../../core/settings/volumes.js'
import type {Receipt} from '../../../core/state/catalog-records.js'
import {checkNotInUse} from '../../databases/in-use.js'
import type {RestoreSteps, ServiceFiles} from '../kind.js'
import type {RestoreSite} from './survey.js'

export interface Context {
  readonly service: ServiceSettings
  readonly files: ServiceFiles
  readonly autopilot: Autopilot
}

type StoredBackup = Parameters<NonNullable<ServiceFiles['prepareRestore']>>[1]

export interface Steps extends RestoreSteps {
  readonly stopsService: boolean
}

/**
 * Returns the default list of paths that an in-place restore may write to. A service type can override it with
 * `prepareRestore`. Returns the failures of `ServiceFiles.restorable` and `ServiceFiles.paths`.
 */
export function restorableOf({
  autopilot: {programs},
  files,
  service,
}: Context): ResultAsync<readonly string[], Failure> {
  return new ResultAsync(files.restorable?.(service, programs) ?? files.paths(service, programs))
}

/**
 * Maps the paths in a service's backups to its current folders, which may have moved. Fails like `restorableOf` and
 * `ServiceFiles.usage`.
 * @param backup its Docker volumes are mapped to those that have replaced them
 */
export function rootsOf(context: Context, backup?: Receipt): ResultAsync<ReadonlyMap<string, string>, Failure> {
  const {autopilot, files, service} = context
  return safeTry(async function* () {
    const paths = yield* restorableOf(context)
    const moved = Object.entries(service.movedPaths ?? {}).filter(([, current]) => paths.includes(current))
    const stored = includedMounts(backup?.components)
    const usage = stored.length > 0 && files.usage ? yield* files.usage(service, [], autopilot.programs) : undefined
    const mounts = (usage?.mounts ?? []).filter(({path}) => paths.some((root) => isWithin(path, root)))
    return ok(new Map([...moved, ...replacedVolumes(stored, mounts), ...paths.map((path) => [path, path] as const)]))
  })
}

/**
 * Returns the steps that stop a service before a restore and start it afterwards. Passes on the failures of
 * `ServiceFiles.prepareRestore` and `restorableOf`.
 * @param backup pass undefined to keep the service running, as when restoring a single file or folder
 * @param receipt see `rootsOf`
 */
export function stepsOf(
  context: Context,
  backup: StoredBackup | undefined,
  receipt?: Receipt,
): ResultAsync<Steps, Failure> {
  const {autopilot, files, service} = context
  const {programs} = autopilot
  if (backup !== undefined && files.prepareRestore !== undefined) {
    return files.prepareRestore(service, backup, programs).map((steps) => ({...steps, stopsService: true}))
  }

  const stopsService = backup !== undefined && files.stop !== undefined
  let start: RestoreSteps['start'] = () =>
    files.afterRestore === undefined
      ? okAsync([])
      : new ResultAsync(files.afterRestore(service, programs)).map(() => [])
  const stop = (): ResultAsync<void, Failure> =>
    safeTry(async function* () {
      // Check again that the restore is possible. Reading the backup takes a while, and someone may have started the VM
      // in the meantime.
      if (files.beforeRestore !== undefined) yield* await files.beforeRestore(service, programs)
      if (stopsService) start = yield* await files.stop!(service, programs)
      return ok()
    })
  const selection = backup?.selection ?? {kept: [], lost: []}
  const isWritten = (root: string): boolean =>
    !isKept(root, selection) || selection.lost.some((path) => isWithin(path, root))
  return rootsOf(context, receipt).map((roots) => ({
    roots: new Map([...roots].filter(([stored]) => isWritten(stored))),
    kept: selection.kept,
    lost: selection.lost,
    stopsService,
    stop,
    resume: () => start(),
    start: () => (selection.staysStopped ? okAsync([]) : start()),
  }))
}

/** True if the steps would stop something that runs, or if that is unknown. */
export async function stopsRunningService({autopilot, files, service}: Context, steps: Steps): Promise<boolean> {
  if (!steps.stopsService) return false

  const isRunning = steps.isRunning?.() ?? files.isRunning?.(service, autopilot.programs)
  return isRunning?.unwrapOr(true) ?? true
}

/**
 * Stops a service, runs the restore (`work`), and starts the service again. If the restore fails, returns a
 * `RestoreFailure`. The service then starts again only if its data is as before, and not half restored.
 * @param state `isUnfinished` is true if an earlier restore has not completed
 */
export function whileStopped<T>(
  {autopilot: {programs}, service: {name: service}}: Context,
  steps: Steps,
  work: () => ResultAsync<T, Failure>,
  {hasChanged, isUnfinished}: {readonly hasChanged: () => boolean; readonly isUnfinished: boolean},
): ResultAsync<{readonly value: T; readonly warnings: readonly Prose[]}, Failure> {
  async function recover(failed: Failure): Promise<RestoreFailure> {
    if (hasChanged()) return {...failed, isPartial: true}
    if (!steps.stopsService) return failed

    const resumed = isUnfinished ? undefined : await steps.resume?.()
    if (resumed?.isOk()) return failed

    const stopped = isUnfinished
      ? `${service} stays stopped, because an earlier restore is unfinished. Complete that restore, or undo it`
      : prose`No file was changed, but ${service} is stopped. To start it: ${homelab`autopilot start ${service}`}`
    return {...failed, hint: failed.hint === undefined ? stopped : prose`${failed.hint}\n${stopped}`}
  }

  const restored = safeTry(async function* () {
    yield* inPhase('stopping', () => steps.stop()).mapErr(recover)
    const value = yield* work().mapErr(recover)
    const started = await inPhase('starting', () => steps.start())
    return started.isOk() ? ok({value, warnings: started.value}) : err({...started.error, isPartial: true})
  })
  // An interruption ends the work at once, but the process must stay until the service runs again.
  return steps.stopsService ? new ResultAsync(programs.finish(Promise.resolve(restored))) : restored
}

/** Runs `checkNotInUse` on the paths to be restored. */
export function checkDatabasesClosed(
  site: RestoreSite,
  directories: readonly ByteString[],
): ResultAsync<void, Failure> {
  const {exclude, host, programs, protectedPaths, roots} = site
  const search = {
    host,
    paths: roots.map(({path}) => toText(path)),
    exclude,
    excludedPaths: protectedPaths.map((path) => toText(path)),
  }
  const known = directories.map((directory) => toText(directory))
  return checkNotInUse(search, programs, known)
}
