import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Payload} from '../../core/drivers/payload.js'
import type {CaptureContext, Captured, Capturer} from '../../core/drivers/source.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Component, ComposeMount} from '../../core/settings/component.js'
import type {DatabasePlan} from '../../core/settings/database.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {PAUSE_PHASE} from '../../core/state/state.js'
import {ignoredExclusions} from '../docker/backup/mount-warnings.js'
import {readConsistently, type ConsistentRead} from './consistency/read.js'
import {databasePlans, withDatabases} from './databases.js'
import {missingTools} from './file-set/file-set.js'
import {withHooks} from './hooks.js'
import type {PathProblem, ServiceFiles} from './kind.js'
import {backedUpTest, leftOutComponents} from './left-out.js'
import {allowsDirectRead, payloadOf, type Overlay} from './packing.js'
import {checkPaths} from './paths.js'
import {rootComponents, type Roots} from './roots.js'
import {selectFiles, type FileSelection} from './selection.js'
import {captureStaged} from './staging.js'
import {SuspendedPrograms} from './suspended-programs.js'
import {removeLeftovers} from './temporary.js'
import {checkReadable, unreadableAdvice, withUnreadable} from './unreadable.js'

type Use<T> = (payload: Payload) => ResultAsync<T, Failure>

/**
 * Returns the backup implementation for a service that consists of files. A backup fails only if no files can be
 * read: with `not-found` for a missing path, and with `unreachable` for an offline host. Lesser problems are recorded
 * in the backup's metadata for the affected path or database.
 */
export function fileCapturer(service: ServiceSettings, files: ServiceFiles, autopilot: Autopilot): Capturer {
  const {programs} = autopilot
  const stops = new SuspendedPrograms(service, autopilot)

  function capture<T>(context: CaptureContext, use: Use<T>): ResultAsync<Captured<T>, Failure> {
    return safeTry(async function* () {
      await removeLeftovers(autopilot)
      const {value: captured, ...cleanup} = yield* withHooks(service, files, programs, () =>
        files.write === undefined
          ? capturePaths(context, use)
          : captureStaged(service, files.write.bind(files), {...context, autopilot}, use),
      )
      return ok({...captured, ...cleanup})
    })
  }

  function capturePaths<T>(context: CaptureContext, use: Use<T>): ResultAsync<Captured<T>, Failure> {
    const {earlier, onPaused, run} = context
    return safeTry(async function* () {
      const selection = yield* selectFiles(service, files, autopilot)
      const sources = {service, files, selection, programs}
      const previous = earlier[0] && (earlier[0].components ?? [])
      const roots = yield* rootComponents(service, selection, previous ?? [], programs)
      // A failure must not prevent the backup. Without the usage, a removed volume is reported as a problem.
      const usage = await files.usage?.(service, earlier, programs).unwrapOr(undefined)
      const isBackedUp = backedUpTest(service, [...selection.paths, ...roots.realPaths], autopilot.settings.services)
      const outside = (await files.leftOut?.(service, programs, isBackedUp)) ?? []
      const listed = yield* componentsOf(selection, roots, previous ?? [])
      const components = withMounts([...listed, ...outside], usage?.mounts ?? [])
      // This comes first, because a backup that restarts the containers would leave their hidden files behind unnoticed.
      const hidden = (await files.hiddenPaths?.(service, programs).unwrapOr([])) ?? []
      const unreadable = new Map<string, string>()
      const {
        components: databases,
        value: {moved = [], torn = [], ...read},
        warnings: ofDatabases,
        remedies = new Map(),
        ...cleanup
      } = yield* withDatabases(sources, {previous, run, stops, onPaused}, (overlay) =>
        offer(context, {selection, roots, overlay}, use, unreadable),
      )
      const warnings = (await files.warnings?.(service, programs)) ?? []
      const ignored = await ignoredExclusions(service, selection.paths, programs).unwrapOr([])
      const problems = [...hidden, ...moved.map((folder) => movedProblem(folder))]
      const checked = withTornStores(withProblems(merged(components, databases), problems), torn)
      const advise = await unreadableAdvice(unreadable, selection.paths, service.host, programs)
      return ok({
        ...read,
        ...cleanup,
        ...defined({retired: usage?.retired}),
        components: withUnreadable(checked, unreadable, selection.paths, advise),
        warnings: [...warnings, ...ignored, ...ofDatabases, ...read.warnings, ...selection.exposure.keys()],
        remedies: new Map([...remedies, ...selection.exposure]),
      })
    })
  }

  function componentsOf(
    selection: FileSelection,
    {components, realPaths}: Roots,
    previous: readonly Component[],
  ): ResultAsync<Component[], Failure> {
    return safeTry(async function* () {
      const optional = service.paths.length === 0 ? (files.optionalPaths ?? []) : []
      const roots = components.map((root): Component =>
        optional.includes(root.name) ? {...root, mayBeEmpty: true} : root,
      )
      const leftOut = yield* leftOutComponents(service, selection, {previous, realPaths}, autopilot)
      // Remove duplicate paths, keeping the last entry. A path that was both requested and excluded is thus recorded as
      // excluded.
      return ok([...new Map([...roots, ...leftOut].map((entry) => [entry.name, entry])).values()])
    })
  }

  /**
   * Passes the files to back up to the callback `use`. It can read them as a tar stream or, where possible, one by one.
   * @param unreadable collects the files that could not be read
   */
  function offer<T>(
    {onPaused, run}: CaptureContext,
    {overlay, roots, selection}: {readonly selection: FileSelection; readonly roots: Roots; readonly overlay: Overlay},
    use: Use<T>,
    unreadable: Map<string, string>,
  ): ResultAsync<ConsistentRead<T>, Failure> {
    const {packed, payload} = payloadOf(service, files, selection, overlay, programs, (file, reason) =>
      unreadable.set(file, reason),
    )
    const readOnce = () => use(payload).map((value) => ({value, warnings: []}))
    if (payload.tree === undefined && payload.fileSet === undefined) {
      return readOnce().andThrough(() => roots.checkUnchanged())
    }

    const {containers} = files
    const busy = {
      service,
      selection: packed,
      payload,
      programs,
      folder: `${overlay.folder}.changes`,
      containers: containers && (() => containers(service, programs)),
      stops,
      onPaused,
      beforePause: () => autopilot.state.addPhase(run, service.name, PAUSE_PHASE),
    }
    return safeTry(async function* () {
      const used = await (packed.paths.length === 0 ? readOnce() : readConsistently(busy, use))
      const advise = await unreadableAdvice(unreadable, selection.paths, service.host, programs)
      yield* checkReadable(service.name, unreadable, {paths: selection.paths, stagingFolder: overlay.folder}, advise)
      // Check that the backed-up paths still exist after the backup. A file-by-file backup does not fail if a path
      // disappears midway: it only warns, and restic 0.14 does not even do that.
      if (used.isOk()) return roots.checkUnchanged(selection.paths).map(() => used.value)

      const checked = await checkPaths(service, selection.paths, programs)
      return err(checked.isErr() && checked.error.kind === 'not-found' ? checked.error : used.error)
    })
  }

  function databases(): ResultAsync<DatabasePlan[], Failure> {
    return selectFiles(service, files, autopilot).andThen((selection) =>
      databasePlans({service, files, selection, programs}),
    )
  }

  async function limitation(): Promise<string | undefined> {
    const isListed = !allowsDirectRead(service, files) && files.hasDiskImages !== true
    return isListed ? missingTools(service.host, programs) : undefined
  }

  return {
    check: () => new ResultAsync(files.paths(service, programs)).map(() => undefined),
    startLeftStopped: (obstacle) => stops.start(obstacle),
    whyNoFileSet: limitation,
    ...(files.write === undefined && files.hasDiskImages !== true && {databases}),
    capture,
  }
}

function withMounts(components: readonly Component[], all: readonly ComposeMount[]): Component[] {
  return components.map((component) => {
    const mounts = all.filter(({path}) => isWithin(path, component.name))
    return mounts.length === 0 ? component : {...component, mounts}
  })
}

/** Describes a folder that was moved during the last attempt to read it. */
function movedProblem(path: string): PathProblem {
  return {
    path,
    problem: `${path} was moved during the backup, so its files may be missing`,
    remedy: 'Wait until no more folders are being moved',
  }
}

/** Gives each component the first problem of a path in it. */
function withProblems(components: readonly Component[], problems: readonly PathProblem[]): Component[] {
  return components.map((component) => {
    const found = problems.find(({path}) => isWithin(path, component.name))
    if (found === undefined || component.leftOut !== undefined || component.problem !== undefined) return component
    return {...component, problem: found.problem, remedy: found.remedy}
  })
}

/** Makes each torn store a component of its own, so that its problem casts no doubt on the files around it. */
function withTornStores(components: readonly Component[], torn: readonly PathProblem[]): Component[] {
  const byName = new Map(components.map((component) => [component.name, component]))
  for (const {path: name, problem, remedy} of torn) {
    const known = byName.get(name)
    if (known?.problem === undefined) byName.set(name, {...known, name, problem, remedy})
  }

  return [...byName.values()]
}

/**
 * Merges the lists of backed-up paths and databases. A database is often stored as a dump instead of as files, so its
 * folder is allowed to be empty in the backup. Missing databases have their own alert.
 */
function merged(components: readonly Component[], databases: readonly Component[]): Component[] {
  const directories = databases.flatMap(({paths = []}) => paths)
  const paths = components.map((component): Component => {
    const {leftOut, name} = component
    if (leftOut === undefined && directories.some((directory) => isWithin(directory, name))) {
      return {...component, mayBeEmpty: true}
    }

    const file = databases.find((database) => database.name === name)
    return file === undefined
      ? component
      : {...component, ...defined({database: file.database, problem: file.problem, remedy: file.remedy})}
  })
  return [...paths, ...databases.filter(({name}) => !paths.some((component) => component.name === name))]
}
