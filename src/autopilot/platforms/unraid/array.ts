import {ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, failAsync, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {RestoreRequest} from '../../core/drivers/restorer.js'
import type {Source} from '../../core/drivers/source.js'
import {absolutePatternTest} from '../../core/programs/exclude-patterns.js'
import {isWithin, outermost} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {addressOf} from '../../core/programs/remote-host.js'
import type {Component} from '../../core/settings/component.js'
import {causedBy} from '../../core/settings/run.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {nonEmptyPaths} from '../files/has-data.js'
import type {ServiceFiles} from '../files/kind.js'
import {disksOf} from '../files/mounts.js'
import {checkAssignments} from './boot-device.js'
import {arrayProblem} from './check.js'
import {destinationFolders} from './destinations.js'
import {aliasesOf, duplicatePaths, isMerged, isOnShare, missingMount, sharePath, unreadableMounts} from './shares.js'
import {readServerState, type ServerState} from './state.js'

/**
 * Returns the state of the Unraid server on which a service runs. Fails with `unreachable` if the disk array is not
 * started. That failure is attributed to the server, not to the service.
 */
export function requireArray({host, platform}: ServiceSettings, programs: Programs): ResultAsync<ServerState, Failure> {
  const {server} = platform!
  return readServerState(host, programs)
    .andThen((state) => {
      const problem = arrayProblem(state)
      return problem === undefined
        ? ok(state)
        : fail('unreachable', problem.reason, {hint: `Start the array of ${server}`})
    })
    .mapErr((failed) => (['not-found', 'unreachable'].includes(failed.kind) ? causedBy(server, failed) : failed))
}

/**
 * Adapts a service's backup and restore to Unraid. For example, both first check that the disk array is started.
 * @param files absent if the service is not backed up as ordinary files
 */
export function withArrayChecks(
  service: ServiceSettings,
  sourceOf: (service: ServiceSettings) => Source,
  files: ServiceFiles | undefined,
  autopilot: Autopilot,
): Source {
  const {programs, settings} = autopilot
  const plain = sourceOf(service)
  const {databases, sandbox, survey} = plain
  const destinations = files === undefined ? [] : destinationFolders(service, settings)

  /**
   * Returns the service's settings with more exclude patterns. An Unraid share is also visible under each disk and
   * pool, so excluded folders and backup destinations must be excluded under those paths too.
   */
  function withAliases(state: ServerState): ServiceSettings {
    const excluded = [...service.exclude.filter((pattern) => isWithin(pattern, '/mnt/user')), ...destinations]
    return {
      ...service,
      exclude: [...new Set([...service.exclude, ...excluded.flatMap((path) => aliasesOf(path, state))])],
    }
  }

  function whenStarted<T>(
    work: (source: Source, state: ServerState) => ResultAsync<T, Failure>,
  ): ResultAsync<T, Failure> {
    return requireArray(service, programs).andThen((state) => work(sourceOf(withAliases(state)), state))
  }

  /**
   * Fails with `config-invalid` if one of the paths to back up lies inside a backup destination. Destinations are
   * excluded from backups, so that path would be skipped entirely.
   */
  function checkSeparate(): ResultAsync<void, Failure> {
    if (files === undefined || destinations.length === 0) return okAsync()
    return new ResultAsync(files.paths(service, programs)).andThen((paths) => {
      const mixed = destinations.find((folder) => paths.some((path) => isWithin(sharePath(path), folder)))
      if (mixed === undefined) return ok()
      return fail('config-invalid', `cannot back up ${service.name}: its files are in the backup folder ${mixed}`, {
        hint: 'Choose another backup folder in the config file',
      })
    })
  }

  /**
   * Reports files that a backup of one Unraid pool or disk misses, because they are in the same share but on another
   * disk. Unraid's mover can put them there.
   */
  function leftOut(components: readonly Component[], state: ServerState): ResultAsync<Component[], Failure> {
    const roots = files === undefined ? [] : rootsOf(components)
    const others = settings.services.filter(
      (other) => other.backup && addressOf(other.host) === addressOf(service.host),
    )
    const covered = [...roots, ...others.flatMap(({paths}) => paths)].flatMap((path) =>
      isMerged(path) ? aliasesOf(path, state) : path,
    )
    const isExcluded = absolutePatternTest(withAliases(state).exclude)
    const candidates = roots
      .filter((root) => isOnShare(root) && !isMerged(root))
      .flatMap((root) => aliasesOf(root, state))
      .filter((path) => !isMerged(path) && !isExcluded(path) && !covered.some((folder) => isWithin(path, folder)))
    const stray = nonEmptyPaths(candidates, service.host, programs)
    const inner = destinations.filter((folder) => roots.some((root) => isWithin(folder, sharePath(root))))
    return stray.map((paths) => [
      ...inner.map((name) => ({name, leftOut: 'this folder is a backup destination', isIntended: true as const})),
      ...unreadableMounts(roots, state).map((name) => ({
        name,
        leftOut: 'the disk cannot be mounted, so any files that the service keeps on it are missing',
        remedy: 'repair its filesystem',
      })),
      ...paths.map((name) => ({
        name,
        leftOut: 'this part of the Unraid share is on another disk, outside the backed-up path',
        remedy: `back up ${sharePath(name)} instead, or let the Unraid mover move these files to the backed-up disk`,
      })),
    ])
  }

  /** Fails with `refused` if a path is on a pool or disk that is not mounted. */
  function checkMounted(paths: readonly string[], state: ServerState): ResultAsync<void, Failure> {
    if (paths.every((path) => missingMount(path, state, []) === undefined)) return okAsync()
    return disksOf(service.host, paths, programs).andThen(({mounted}) => {
      const [missing] = compact(paths.map((path) => missingMount(path, state, mounted)))
      if (missing === undefined) return ok()
      return fail('refused', `nothing is mounted in ${missing}, so restored files would be lost at the next boot`, {
        hint: 'Repair or create the Unraid pool or disk with that name, or restore with --to DIR',
      })
    })
  }

  function restoring<T>(
    request: RestoreRequest,
    work: (source: Source) => ResultAsync<T, Failure>,
  ): ResultAsync<T, Failure> {
    if (request.target !== undefined) return work(plain)

    const roots = files === undefined ? [] : rootsOf(request.backup.components ?? [])
    const written = pathsWithin(roots, request.part?.path ?? '/')
    const [[inner, outer] = []] = duplicatePaths(written)
    if (inner === undefined) {
      return safeTry(async function* () {
        yield* checkAssignments(service, request, roots)
        return whenStarted((source, state) => checkMounted(written, state).andThen(() => work(source)))
      })
    }

    const hint = `To restore only one of the two paths, use: --in-place --path ${outer}`
    const message = `${inner} and ${outer} are the same files under two paths, so restoring both could destroy them`
    return failAsync('refused', message, {hint})
  }

  return {
    ...plain,
    check: (batch) => whenStarted((source) => checkSeparate().andThen(() => source.check(batch))),
    ...(survey !== undefined && {survey: () => whenStarted((source) => source.survey!())}),
    ...(databases !== undefined && {databases: () => whenStarted((source) => source.databases!())}),
    ...(sandbox !== undefined && {sandbox: {...sandbox, prepare: () => whenStarted(() => sandbox.prepare())}}),
    planRestore: (request) => restoring(request, (source) => source.planRestore(request)),
    restore: (request, context) => restoring(request, (source) => source.restore(request, context)),
    capture: (context, use) =>
      whenStarted((source, state) =>
        safeTry(async function* () {
          yield* checkSeparate()
          const result = await source.capture(context, use)
          // Check again after the backup that the Unraid array is running. If it was stopped during the backup, the
          // shares were empty and files are missing.
          if (!autopilot.signal.aborted) yield* requireArray(service, programs)

          const captured = yield* result
          const more = yield* leftOut(captured.components, state)
          return ok({...captured, components: [...captured.components, ...more]})
        }),
      ),
  }
}

/**
 * Returns the backed-up folders. If one is a symbolic link, as Unraid's exclusive shares are, only its target is
 * returned.
 */
function rootsOf(components: readonly Component[]): string[] {
  const stored = components.filter(({database, leftOut, name}) => !leftOut && !database && name.startsWith('/'))
  return outermost(stored.filter(({paths}) => paths === undefined).map(({name}) => name))
}

/** Returns `[path]` if that whole folder is backed up. Otherwise, returns the backed-up paths inside it. */
function pathsWithin(roots: readonly string[], path: string): string[] {
  return roots.some((root) => isWithin(path, root)) ? [path] : roots.filter((root) => isWithin(root, path))
}
