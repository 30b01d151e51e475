import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, programErrorText, type Failure} from '../../../domain/failure.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {withCleanup} from '../../core/drivers/payload.js'
import type {Captured} from '../../core/drivers/source.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {Component} from '../../core/settings/component.js'
import type {DatabasePlan} from '../../core/settings/database.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {captureDatabases, watchFiles} from '../databases/capture.js'
import {databaseComponents, manifestOf, replacedFiles} from '../databases/components.js'
import {writersOf, type Writer} from '../databases/containers.js'
import {findDatabases} from '../databases/detect.js'
import type {Database} from '../databases/engine.js'
import {interruptionOf, whileInterrupted, type InterruptionOptions} from '../databases/interruption.js'
import {MANIFEST} from '../databases/manifest.js'
import type {DatabaseCapture, StagingArea} from '../databases/outcome.js'
import {planDatabases} from '../databases/plan.js'
import {Shell} from '../databases/shell.js'
import {captureWarnings} from '../databases/warnings.js'
import type {ServiceFiles} from './kind.js'
import type {Overlay} from './packing.js'
import type {FileSelection} from './selection.js'
import {temporaryFolder} from './temporary.js'

/**
 * Shell script that creates the private staging folder `$1`. It also deletes this service's staging folders that are
 * over a day old, which are leftovers of killed backups.
 */
export const NEW_STAGE = `find "\${1%/*}" -maxdepth 1 -user "$(id -u)" -name "homelab-*-\${1#*homelab-*-*-*-}" -mmin +1440 -exec rm -rf {} +
rm -rf "$1" && mkdir -m 700 "$1"`
const WRITE = 'umask 077 && mkdir -p -- "${1%/*}" && cat >"$1"'

interface Sources {
  readonly service: ServiceSettings
  readonly files: ServiceFiles
  readonly selection: FileSelection
  readonly programs: Programs
}

interface DatabaseOptions extends Omit<InterruptionOptions, 'onNotResumed'> {
  /** The components of the previous backup; absent before the first one. */
  readonly previous: readonly Component[] | undefined
  readonly run: string
}

/**
 * Predicts the backup method for each database of a service. Fails with `config-invalid` or `not-found` if a configured
 * database is not among the service's files. Also passes on the failures of `findDatabases`.
 */
export function databasePlans(sources: Sources): ResultAsync<DatabasePlan[], Failure> {
  const {programs, service} = sources
  const host = new Shell(programs, service.host, undefined)
  return databasesOf(sources, []).andThen((databases) => planDatabases(databases, service, host))
}

/** Returns the files and data directories of a service's databases. Fails like `databasePlans`. */
export function databasePaths(sources: Sources): ResultAsync<string[], Failure> {
  return databasesOf(sources, []).map((databases) => compact(databases.map(({path}) => path)))
}

/**
 * Writes a service's database dumps and metadata to a temporary folder on its host. Passes that folder to `use`, which
 * adds it to the backup. Fails with `not-found` if a configured database is missing.
 */
export function withDatabases<T>(
  sources: Sources,
  {onPaused, previous, run, stops}: DatabaseOptions,
  use: (overlay: Overlay) => ResultAsync<T, Failure>,
): ResultAsync<Captured<T>, Failure> {
  const {files, programs, selection, service} = sources
  const host = new Shell(programs, service.host, undefined)
  const stage = {service, host, folder: temporaryFolder(run, service.name)}
  let cleanupFailure: Failure | undefined
  const onNotResumed = (failed: Failure): void => void (cleanupFailure = failed)

  function captureAndUse(databases: readonly Database[], description: ReadonlyMap<string, string>) {
    return safeTry(async function* () {
      yield* host.run(NEW_STAGE, {args: [stage.folder]})
      const outcomes = yield* captureDatabases(databases, stage, {previous, onNotResumed, onPaused, stops})
      const overlay = yield* overlayOf(outcomes, description, stage)
      const judge = yield* watchFiles(outcomes, stage)
      const value = yield* databases.length === 0 ? read(overlay) : use(overlay)
      return ok({
        value,
        components: databaseComponents(yield* judge(), previous ?? [], (file) => isNamed(file, sources)),
        ...captureWarnings(outcomes),
      })
    })
  }

  /**
   * Backs up a service that has no known databases, by passing its files to `use`. If the service has a `consistency`
   * setting, it is paused or stopped during the backup, in case it has an undetected database.
   */
  function read(overlay: Overlay): ResultAsync<T, Failure> {
    return safeTry(async function* () {
      const writers: Writer[] = []
      for (const root of service.consistency === undefined ? [] : selection.paths) {
        writers.push(...(yield* writersOf(root, host)))
      }

      const interruption = interruptionOf(service, writers)
      return interruption === undefined
        ? use(overlay)
        : whileInterrupted(interruption, host, {onNotResumed, onPaused, stops}, () => use(overlay))
    })
  }

  return safeTry(async function* () {
    const found = await databasesOf(sources, previous ?? [])
    // Back up the files even if the host cannot be searched for databases.
    const isUnsearchable = found.isErr() && found.error.kind === 'task-failed'
    const unsearched = found.isErr() && isUnsearchable ? [missingSearch(found.error)] : []
    const databases = isUnsearchable ? [] : yield* found
    const described = await files.describe?.(service, programs)
    const description = described?.unwrapOr(undefined) ?? new Map<string, string>()
    const removeStage = () =>
      programs.uninterruptible().run({command: 'rm', args: ['-rf', stage.folder], host: service.host})
    const used = yield* databases.length + description.size === 0
      ? read({folder: stage.folder, paths: [], omitted: []}).map((value) => ({value, components: [], warnings: []}))
      : withCleanup(captureAndUse(databases, description), removeStage)
    // Back up the data even if the service's metadata could not be read.
    const undescribed = described?.isErr() === true ? [missingMetadata(described.error)] : []
    return ok({...used, components: [...used.components, ...unsearched, ...undescribed], ...defined({cleanupFailure})})
  })
}

function missingSearch(failed: Failure): Component {
  const problem = `cannot search for databases: ${programErrorText(failed)}`
  return {
    name: 'any database among the files',
    leftOut: problem,
    problem,
    remedy: 'Install the missing programs on that host',
  }
}

function missingMetadata({message}: Failure): Component {
  return {name: 'the definition of the containers', leftOut: message, problem: message}
}

function databasesOf(sources: Sources, previous: readonly Component[]): ResultAsync<Database[], Failure> {
  const {programs, selection, service} = sources
  const {databases: declared = [], host, name, sqlite} = service
  const knownFiles = previous.filter(({database}) => database?.engine === 'sqlite').map((component) => component.name)
  return safeTry(async function* () {
    const outside = declared.find(
      ({path}) => path !== undefined && !selection.paths.some((root) => isWithin(path, root)),
    )
    if (outside !== undefined) {
      return fail(
        'config-invalid',
        `cannot back up ${name}: the database ${outside.path} is not among its files to back up`,
        {
          hint: `Correct the path of the database in the databases setting. The backup contains: ${selection.paths.join(', ')}`,
        },
      )
    }

    const found = yield* findDatabases({...selection, host, declared, knownFiles, sqliteName: sqlite}, programs)
    if (sqlite === undefined || found.some((database) => isNamed(database.name, sources))) return ok(found)
    return fail('not-found', `cannot back up ${name}: no ${sqlite} found in ${selection.paths.join(', ')}`, {
      hint: 'Check whether its disk is mounted',
    })
  })
}

function isNamed(file: string, {files, service}: Sources): boolean {
  return file === files.database || posix.basename(file) === service.sqlite
}

function overlayOf(
  outcomes: readonly DatabaseCapture[],
  description: ReadonlyMap<string, string>,
  {folder, host}: StagingArea,
): ResultAsync<Overlay, Failure> {
  const manifest = manifestOf(outcomes)
  const texts = new Map(description)
  if (manifest !== undefined) texts.set(MANIFEST, `${JSON.stringify(manifest, undefined, 2)}\n`)
  return safeTry(async function* () {
    for (const [name, input] of texts) yield* host.run(WRITE, {args: [`${folder}${METADATA_FOLDER}/${name}`], input})

    const staged = outcomes.flatMap((outcome) => outcome.staged ?? [])
    return ok({
      folder,
      paths: [...(texts.size === 0 ? [] : [METADATA_FOLDER]), ...staged],
      omitted: replacedFiles(outcomes),
    })
  })
}
