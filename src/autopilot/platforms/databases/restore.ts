import path from 'node:path'
import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {counted} from '../../../domain/text/lines.js'
import {METADATA_FOLDER, type Metadata} from '../../core/drivers/metadata.js'
import {isKept, type PathSelection} from '../../core/drivers/path-selection.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import type {Component} from '../../core/settings/component.js'
import type {DeclaredDatabase} from '../../core/settings/database.js'
import {readImage, removeScratchContainer, writersOf} from './containers.js'
import {findDatabases} from './detect.js'
import {checkSqlite} from './engines/sqlite.js'
import {titleOf} from './list.js'
import {accountFor, compareRows, imageFor, loadInto, moveLoaded, type DumpToLoad, type LoadSummary} from './load.js'
import {DUMPS, MANIFEST, parseManifest, type Manifest, type StoredDump} from './manifest.js'
import {plainPaths} from './plain-paths.js'
import {waitForServer} from './ready.js'
import {Shell} from './shell.js'
import {requireDocker, testLoad, testLoadInto} from './test-load.js'

/**
 * Shell script that prints the database manifest in the restored folder `$1`, if there is one. It fails if the folder
 * contains links or special files, through which a crafted backup could read files of the host.
 */
const READ_MANIFEST = `[ -e "$1" ] || [ -L "$1" ] || exit 0
[ -z "$(find "$1" ! -type f ! -type d -print -quit)" ] || { echo "${METADATA_FOLDER} in the backup has links or special files" >&2; exit 1; }
[ ! -f "$1/${MANIFEST}" ] || cat -- "$1/${MANIFEST}"`

/** Shell script that copies the SQLite database $1 and its WAL file to $2. */
const COPY_WITH_WAL = 'rm -f -- "$2"* && cp -P -- "$1" "$2" && cp -P -- "$1-wal" "$2-wal"'

export interface LoadedDatabases {
  /** The databases that were loaded and checked, such as `PostgreSQL (12 tables, 3400 rows)`. */
  readonly passed: readonly string[]
  /** A warning for each database that could not be loaded or checked. */
  readonly warnings: readonly string[]
}

/**
 * Maps a Docker image ID from a backup to the matching image on this host. If that image must first be built from the
 * restored files, returns a function that builds it.
 */
export type ImageOf = (id: string) => string | (() => ResultAsync<string, Failure>)

interface DatabaseTargets {
  /**
   * Maps a path in the backup to the path that it is restored to. Returns undefined if the restore must not write
   * there.
   */
  pathOf(stored: string): string | undefined
  /** Maps a Docker image ID from the backup to the matching image on this host. Set only for a Docker service. */
  readonly imageOf?: ImageOf | undefined
  /** No dump is loaded into a kept path. */
  readonly selection?: PathSelection | undefined
  /** The service's `databases` setting. */
  readonly declared?: readonly DeclaredDatabase[] | undefined
}

/** The folders of one data directory, as paths without symbolic links. */
export interface LoadingPlace {
  readonly target: string
  /** A temporary folder on the filesystem of `target`. */
  readonly temporary: string
}

/** A dump that an in-place restore loads into a data directory. */
interface PlannedLoad {
  readonly dump: StoredDump
  readonly directory: string
  /** Absent if the dump's image must first be built from the restored files. */
  readonly load?: DumpToLoad
}

/** The dumps of an in-place restore, after `prepareDatabases` has checked them. */
export interface PreparedDatabases {
  readonly host: Shell
  /** The restored metadata folder. */
  readonly folder: string
  readonly targets: DatabaseTargets
  readonly loads: readonly PlannedLoad[]
  readonly warnings: readonly string[]
}

/** What `loadBeside` has done for one dump. `ready` is absent if it has skipped the dump. */
interface StagedDump {
  readonly target: string
  readonly ready?: {readonly folder: string; readonly loaded: LoadSummary}
}

export type StagedDumps = ReadonlyMap<StoredDump, StagedDump>

/** Checks that a host can load a backup's database dumps, without changing anything. */
export function prepareDatabases(
  metadata: Metadata,
  targets: DatabaseTargets,
  programs: Programs,
): ResultAsync<PreparedDatabases, Failure> {
  const site = {host: new Shell(programs, metadata.host, undefined), folder: metadata.folder, targets}
  return safeTry(async function* () {
    const {dumps} = yield* readManifest(site.folder, site.host)
    const loads: PlannedLoad[] = []
    const warnings: string[] = []
    for (const dump of dumps) {
      if (dump.path !== undefined && isKept(dump.path, targets.selection)) continue

      const keptPart = targets.selection?.kept.find((kept) => dump.path !== undefined && isWithin(kept, dump.path))
      if (keptPart !== undefined) {
        return fail('refused', `cannot load ${titleOf(dump)}: ${keptPart} still holds a part of that database`, {
          hint: 'Move those files elsewhere, and run the same command again',
        })
      }

      const directory = dump.path === undefined ? undefined : targets.pathOf(dump.path)
      if (directory === undefined) {
        const dumpFolder = `DIR${METADATA_FOLDER}/${DUMPS}/${dump.folder}`
        warnings.push(
          `${titleOf(dump)} was not restored; restore with --to DIR, and load the dump by hand from ${dumpFolder}`,
        )
        continue
      }

      const planned = yield* planLoad(dump, directory, site).mapErr((failed) => about(dump, failed))
      loads.push(planned)
      warnings.push(...planned.warnings)
    }

    return ok({...site, loads, warnings})
  })
}

/** Chooses the account or the image that loads a dump. */
function planLoad(
  dump: StoredDump,
  directory: string,
  {folder, host, targets}: Pick<PreparedDatabases, 'folder' | 'host' | 'targets'>,
): ResultAsync<PlannedLoad & {readonly warnings: readonly string[]}, Failure> {
  const {image, runAs} = targets.declared?.find((entry) => entry.path === directory) ?? {}
  const planned = {dump, directory, warnings: []}
  return safeTry(async function* () {
    if (dump.container === undefined) {
      const account = yield* accountFor(dump, runAs, host)
      const load = {...(yield* prepareLoad(dump, folder, targets, host)), account}
      const hasNewOwner =
        runAs === undefined && account !== undefined && account.split(':')[0] !== dump.user?.split(':')[0]
      const warning = `${titleOf(dump)} now belongs to ${account} instead of ${dump.user}; if its server runs as another account, set "run_as" under "databases" and restore again`
      return ok({...planned, load, warnings: hasNewOwner ? [warning] : []})
    }

    // Remove any temporary database server left by a killed restore, because it would keep writing to the data
    // directory.
    await removeScratchContainer(directory, host)
    if (typeof targets.imageOf?.(dump.container.image) === 'function') return ok(planned)

    const container =
      targets.imageOf === undefined ? yield* trustedContainer(dump.container, image, directory, host) : dump.container
    return ok({...planned, load: yield* prepareLoad({...dump, container}, folder, targets, host)})
  })
}

/**
 * Loads the dumps without touching the data directories. It skips a dump whose image must first be built from the
 * restored files. Fails with `check-failed` if a dump is damaged.
 * @param places by the path of each data directory in the backup
 */
export function loadBeside(
  {host, loads}: PreparedDatabases,
  places: ReadonlyMap<string, LoadingPlace>,
  isSuperuser: boolean,
): ResultAsync<StagedDumps, Failure> {
  return safeTry(async function* () {
    const staged = new Map<StoredDump, StagedDump>()
    for (const [index, {dump, load}] of loads.entries()) {
      const place = places.get(dump.path!)
      if (place === undefined) continue

      // Only root can move the files that a container's user has created.
      if (load === undefined || (load.image !== undefined && !isSuperuser)) {
        staged.set(dump, {target: place.target})
        continue
      }

      const folder = `${place.temporary}/${index}`
      const loaded = yield* loadInto(load, folder, host).mapErr((failed) => about(dump, failed))
      staged.set(dump, {target: place.target, ready: {folder, loaded}})
    }

    return ok(staged)
  })
}

/** Fills the data directories, which must be empty or absent by now. It loads the dumps that are not staged. */
export function installDatabases(
  databases: PreparedDatabases,
  staged: StagedDumps,
): ResultAsync<LoadedDatabases, Failure> {
  const {folder, host, loads, targets} = databases
  const install = ({directory, dump, load}: PlannedLoad): ResultAsync<LoadSummary, Failure> => {
    const {ready, target = directory}: Partial<StagedDump> = staged.get(dump) ?? {}
    if (ready !== undefined) return moveLoaded(ready.folder, target, host).map(() => ready.loaded)

    const prepared = load === undefined ? prepareLoad(dump, folder, targets, host) : okAsync(load)
    return prepared.andThen((toLoad) => loadInto(toLoad, target, host))
  }

  return safeTry(async function* () {
    const installed: LoadSummary[] = []
    for (const planned of loads) installed.push(yield* install(planned).mapErr((failed) => about(planned.dump, failed)))

    const warnings = [...databases.warnings, ...installed.flatMap((loaded) => loaded.warnings)]
    return ok({passed: installed.map(({summary}) => summary), warnings})
  })
}

/** Waits until the servers accept connections, after the service has been started. Fails like `waitForServer`. */
export function waitForServers({host, loads, targets}: PreparedDatabases): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    for (const {directory, dump} of loads) {
      const declared = targets.declared?.find((entry) => entry.path === directory)
      const database = {engine: dump.engine, name: directory, path: directory, ...defined({declared})}
      yield* waitForServer(database, dump.container, host)
    }

    return ok()
  })
}

/**
 * Chooses the container that loads a dump for a service that is not a Docker service. The backup must not choose,
 * because a container avoids the account rules of `accountFor`. Fails with `refused` unless the config file names an
 * image, or a container on the host mounts the data directory.
 */
function trustedContainer(
  stored: NonNullable<StoredDump['container']>,
  declaredImage: string | undefined,
  directory: string,
  host: Shell,
): ResultAsync<StoredDump['container'], Failure> {
  return safeTry(async function* () {
    const mounting = declaredImage === undefined ? yield* writersOf(directory, host, true) : []
    const server = mounting.find(({path}) => path !== undefined && path === stored.path)
    const image = server === undefined ? declaredImage : (await readImage(server, host)).id
    if (image !== undefined) return ok({image, ...defined({path: stored.path})})
    return fail('refused', 'the backup asks for a container, but no container on the host uses this database', {
      hint: `Create the database's container, or set "image" for this path under "databases" in the config file. The backup names the image ${stored.digest ?? stored.image}`,
    })
  })
}

interface TestedDatabases extends LoadedDatabases {
  /** How the loaded databases differ from the originals. Unlike `warnings`, these leave nothing untested. */
  readonly differences: readonly string[]
  /** Maps each original data directory to the temporary directory into which its dump was loaded. */
  readonly directories: ReadonlyMap<string, string>
  /** True if one of these directories is missing, because its dump could not be tested. */
  readonly lacksDirectory: boolean
}

interface TestOptions extends Pick<DatabaseTargets, 'imageOf'> {
  /** The host with the restored files. Default: this machine. */
  readonly host?: RemoteHost | undefined
  /** Keeps no data directories. Only root could delete them. */
  readonly discardsData?: boolean
  /** The components of the backup, which have the sizes of the live databases. */
  readonly components?: readonly Component[] | undefined
}

/**
 * Tests the databases of a restored backup. Loads each dump in a scratch container, checks the integrity of
 * all databases, and compares their row counts with the recorded ones. Does not modify the restored files. Fails with
 * `check-failed`.
 * @param root the folder with the restored files, as a path without symbolic links
 * @param scratch an empty folder, also without links
 */
export function testDatabases(
  root: string,
  scratch: string,
  options: TestOptions,
  programs: Programs,
): ResultAsync<TestedDatabases, Failure> {
  const host = new Shell(programs, options.host, undefined)
  const metadata = path.join(root, METADATA_FOLDER)
  return safeTry(async function* () {
    const manifest = yield* readManifest(metadata, host)
    const files = yield* testSqlite(root, scratch, manifest, host)
    const passed = [...files.passed]
    const warnings = [...files.warnings]
    const differences: string[] = []
    const directories = new Map<string, string>()
    let lacksDirectory = false
    for (const dump of manifest.dumps) {
      const directory = path.join(scratch, dump.folder)
      // The test containers of an application need the data directory afterwards.
      const keptPath = options.discardsData ? undefined : dump.container && dump.path
      const liveBytes = options.components?.find(({name}) => name === titleOf(dump))?.database?.liveBytes
      const loaded = await requireDocker(host)
        .andThen(() => prepareLoad(dump, metadata, options, host))
        .map((load) => ({...load, liveBytes}))
        .andThen((load) => (keptPath === undefined ? testLoad(load, host) : testLoadInto(load, directory, host)))
      if (loaded.isOk()) {
        passed.push(loaded.value.summary)
        differences.push(...loaded.value.warnings)
        if (keptPath !== undefined) directories.set(keptPath, directory)
      } else if (loaded.error.kind === 'not-found' || loaded.error.kind === 'not-supported') {
        lacksDirectory ||= keptPath !== undefined
        warnings.push(`the dump of ${titleOf(dump)} was not load-tested: ${loaded.error.message}`)
      } else {
        return err(about(dump, loaded.error))
      }
    }

    return ok({passed, warnings, differences, directories, lacksDirectory})
  })
}

/**
 * Test-loads one dump of a restored backup. Fails with `check-failed` only if the dump is faulty or missing.
 * @param root the folder on the shell's host with the restored metadata folder
 */
export function testDump(root: string, {database, name}: Component, host: Shell): ResultAsync<unknown, Failure> {
  const metadata = path.join(root, METADATA_FOLDER)
  return safeTry(async function* () {
    const {dumps} = yield* readManifest(metadata, host)
    const dump = dumps.find((candidate) => titleOf(candidate) === name)
    if (dump === undefined) return fail('check-failed', `it is missing from ${MANIFEST} in the backup`)

    const load = yield* prepareLoad(dump, metadata, {}, host)
    return testLoad({...load, liveBytes: database?.liveBytes}, host)
  })
}

/** Checks every SQLite database below `root`, including those that were backed up as plain files. */
function testSqlite(
  root: string,
  scratch: string,
  {sqlite}: Manifest,
  host: Shell,
): ResultAsync<LoadedDatabases, Failure> {
  const recorded = new Map(sqlite.map(({path: file, tables}) => [path.join(root, file), tables]))
  return safeTry(async function* () {
    const found = yield* findDatabases({paths: [root], exclude: [], excludedPaths: [], host: host.host}, host.programs)
    const sqliteFiles = found.filter(({engine}) => engine === 'sqlite').map(({name}) => name)
    const files = new Set([...recorded.keys(), ...sqliteFiles])
    const unchecked = new Set<string>()
    let checked = 0
    for (const file of files) {
      const name = `SQLite in ${file.slice(root.length)}`
      const plain = yield* plainPaths([file, `${file}-journal`, `${file}-wal`], host)
      if (!plain.has(file)) return fail('check-failed', `${name} is missing`)
      // Do not check an SQLite database that has a rollback journal. Opening the database would apply the journal, and
      // a malicious journal can make SQLite delete any file by naming it as its "super-journal".
      if (plain.get(`${file}-journal`) === 'filled') continue

      const mergesWal = plain.get(`${file}-wal`) === 'filled'
      const copy = mergesWal ? path.join(scratch, 'sqlite') : file
      if (mergesWal) yield* host.run(COPY_WITH_WAL, {args: [file, copy]})

      const {damage, tables = {}, unchecked: reason} = yield* checkSqlite(copy, {isQuick: false, mergesWal}, host)
      if (damage !== undefined) return fail('check-failed', `${name} is damaged: ${damage}`)
      if (reason === undefined) {
        yield* compareRows(recorded.get(file) ?? {}, tables).mapErr((failed) => ({
          ...failed,
          message: `${name}: ${failed.message}`,
        }))
        checked++
      } else {
        unchecked.add(`${name} was not checked: ${reason}`)
      }
    }

    return ok({
      passed: checked === 0 ? [] : [counted(checked, 'SQLite database')],
      warnings: [...unchecked].slice(0, 3),
    })
  })
}

/** Reads the manifest in a restored metadata folder. Fails if it is malformed, or if the folder has links. */
export function readManifest(folder: string, host: Shell): ResultAsync<Manifest, Failure> {
  return host.run(READ_MANIFEST, {args: [folder]}).andThen((text) => parseManifest(text))
}

function prepareLoad(
  dump: StoredDump,
  metadata: string,
  {imageOf = (id) => id}: Pick<DatabaseTargets, 'imageOf'>,
  host: Shell,
): ResultAsync<DumpToLoad, Failure> {
  const named = dump.container === undefined ? '' : imageOf(dump.container.image)
  return (typeof named === 'string' ? okAsync(named) : named())
    .andThen((id) => imageFor(dump, () => id, host))
    .map((image) => ({dump, folder: `${metadata}/${DUMPS}/${dump.folder}`, image}))
}

function about(dump: StoredDump, failed: Failure): Failure {
  return {...failed, message: `${titleOf(dump)}: ${failed.message}`}
}
