import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {prose, runOn, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import type {Remedies} from '../../core/drivers/destination.js'
import {NO_FOLLOW} from '../../core/programs/no-follow.js'
import {containerShell, readImage, withScratchContainer, writableMounts, writersOf, type Writer} from './containers.js'
import type {Database} from './engine.js'
import {canLockSqlite, copySqlite, copySqliteInContainer} from './engines/sqlite-copy.js'
import {checkSqlite, JOURNALS, NO_PYTHON, OPEN_TIMEOUT_SECONDS, type SqliteCheck} from './engines/sqlite.js'
import type {DatabaseCapture, StagingArea} from './outcome.js'
import moveToStage from './scripts/move-to-stage.sh'
import {EX_UNAVAILABLE, type Shell} from './shell.js'

const INSTALL_PYTHON = prose`Install Python on the host of the service: ${runOn('host')`apt install python3`}`

const EMPTY_FOLDER = 'rm -rf -- "$1" && mkdir -m 700 -- "$1"'
/**
 * Shell script that prints the suffix, such as `-wal`, of each journal file next to the SQLite copy in the folder `$1`.
 */
const LIST_JOURNALS = `for suffix in ${JOURNALS.join(' ')}; do [ ! -s "$1/copy$suffix" ] || echo "$suffix"; done`

const MOVE_TO_STAGE = shellScript([NO_FOLLOW, moveToStage], {JOURNALS: JOURNALS.join(' '), OPEN_TIMEOUT_SECONDS})

/**
 * Shell script that detects an SQLite WAL file that exists only inside a container.
 * $1: the database on the host, $2: the database as `CONTAINER:PATH`
 */
const HAS_HIDDEN_WAL = `[ ! -s "$1-wal" ] && [ "$(docker cp "$2-wal" - | tar -xOf - | head -c 1 | wc -c)" = 1 ]`

/**
 * Reports a problem for each SQLite database that a container mounts as a single file. Its WAL file then stays inside
 * the container, and is missing from the backup. Returns the failures of `writableMounts`.
 */
export function reportHiddenWals(
  outcomes: readonly DatabaseCapture[],
  host: Shell,
): ResultAsync<DatabaseCapture[], Failure> {
  const isSqlite = ({database, problem}: DatabaseCapture): boolean =>
    database.engine === 'sqlite' && problem === undefined
  return safeTry(async function* () {
    const mounts = outcomes.some((outcome) => isSqlite(outcome)) ? yield* writableMounts(host) : []
    const reported = [...outcomes]
    for (const {container, Destination, Source} of mounts) {
      const index = outcomes.findIndex((outcome) => isSqlite(outcome) && outcome.database.path === Source)
      if (index === -1) continue
      if ((await host.run(HAS_HIDDEN_WAL, {args: [Source, `${container.id}:${Destination}`]})).isErr()) continue

      const problem = `the newest changes of the database are in ${Destination}-wal, which exists only inside the container`
      const remedy = 'Stop the container, and mount the whole database folder into it instead of only the database file'
      reported[index] = {...outcomes[index]!, problem: {problem, remedy}}
    }

    return ok(reported)
  })
}

/**
 * Makes a verified copy of an SQLite database, which is backed up instead of the live file. Fails if no consistent copy
 * could be made.
 */
export function captureSqlite(
  database: Database,
  path: string,
  stage: StagingArea,
): ResultAsync<DatabaseCapture, Failure> {
  const {folder, host} = stage
  const {realPath = path} = database
  const work = `${folder}/.sqlite`
  return safeTry(async function* () {
    yield* host.run(EMPTY_FOLDER, {args: [work]})
    const checked = await copy(realPath, work, host).andThen(() => checkCopy(path, work, host))
    const placed = await checked.asyncAndThen(() => host.run(MOVE_TO_STAGE, {args: [realPath, work, folder + path]}))
    // Delete the failed copy, so that it does not use up the space that the next one needs.
    warnOnFailure(await host.run('rm -rf -- "$1"', {args: [work]}), `delete ${work}`, host.programs)
    const suffixes = (yield* placed).match(/(?<=^suffix).*$/gm) ?? []
    const staged = suffixes.map((suffix) => path + suffix)
    return ok({...outcomeOf(database, yield* checked, stage), method: 'copy' as const, staged})
  }).mapErr((failed) =>
    failed.details?.exitCode === EX_UNAVAILABLE ? failure('not-supported', NO_PYTHON, {hint: INSTALL_PYTHON}) : failed,
  )
}

/**
 * Checks the integrity of an SQLite database that has not been written to for days. A host with Python checks it in
 * place, without making a copy. Returns the failures of `Shell.run`.
 */
export function checkIdleSqlite(
  database: Database,
  path: string,
  stage: StagingArea,
): ResultAsync<DatabaseCapture, Failure> {
  return safeTry(async function* () {
    const check = yield* checkSqlite(database.realPath ?? path, {isQuick: true, mergesWal: false}, stage.host)
    const writers = check.unchecked === NO_PYTHON ? yield* writersOf(path, stage.host) : []
    return writers.length === 0 ? ok(outcomeOf(database, check, stage)) : captureSqlite(database, path, stage)
  })
}

/** Returns a backup's warnings about the SQLite databases whose rows are unknown, one for each reason. */
export function uncountedWarnings(outcomes: readonly DatabaseCapture[]): {warnings: string[]; remedies: Remedies} {
  const remedies = new Map<string, Prose>()
  for (const reason of new Set(compact(outcomes.map(({uncounted}) => uncounted)))) {
    const [first, ...others] = outcomes.filter(({uncounted}) => uncounted === reason)
    const more = others.length === 0 ? '' : ` and ${counted(others.length, 'more SQLite database')}`
    const warning = `the rows of ${first!.database.name}${more} are unknown, and the copy was not checked: ${reason}`
    remedies.set(warning, reason === NO_PYTHON ? INSTALL_PYTHON : 'If this lasts, acknowledge it or fix the cause')
  }

  return {warnings: [...remedies.keys()], remedies}
}

/** Copies a database to the folder `work`. If the host has no SQLite tool, the application's image may have one. */
function copy(path: string, work: string, host: Shell): ResultAsync<unknown, Failure> {
  return safeTry(async function* () {
    const [writer] = (await canLockSqlite(host)) ? [] : yield* writersOf(path, host)
    if (writer === undefined) return copySqlite(path, work, host)

    const copied = await inImageOf(writer, [work, writer.source], host, (shell) =>
      copySqliteInContainer(path, work, shell),
    )
    if (copied.isOk()) return copied

    // The image may not even have a shell.
    yield* host.run(EMPTY_FOLDER, {args: [work]})
    return copySqlite(path, work, host)
  })
}

/** Checks the copy of a database in the folder `work`: with the host's Python, or else in the application's image. */
function checkCopy(path: string, work: string, host: Shell): ResultAsync<SqliteCheck, Failure> {
  return safeTry(async function* () {
    const journals = yield* host.run(LIST_JOURNALS, {args: [work]})
    // Skip the integrity check if the database copy has a rollback journal. SQLite would apply the journal on opening
    // the copy, and a malicious journal can make SQLite delete any file by naming it as its "super-journal".
    if (journals.includes('-journal')) return ok({unchecked: 'a transaction was in progress'})

    const options = {isQuick: true, mergesWal: journals !== ''}
    const onHost = yield* checkSqlite(`${work}/copy`, options, host)
    const [writer] = onHost.unchecked === NO_PYTHON ? yield* writersOf(path, host) : []
    if (writer === undefined) return ok(onHost)

    // The database may run commands in this container, so it gets only the copy.
    const check = (shell: Shell) => checkSqlite(`${work}/copy`, {...options, isInScratchContainer: true}, shell)
    return inImageOf(writer, [work], host, check).orElse(() => okAsync(onHost))
  })
}

/**
 * Calls `use` with a shell in a scratch container of an application's image.
 * @param folders the host's folders to mount. The first one identifies the container, and the others are read-only.
 */
function inImageOf<T>(
  writer: Writer,
  folders: readonly [string, ...string[]],
  host: Shell,
  use: (shell: Shell) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  return safeTry(async function* () {
    const mounts = new Map(folders.map((folder) => [folder, folder]))
    const image = await readImage(writer, host)
    const scratch = {key: folders[0], image: image.id, mounts, readOnly: folders.slice(1)}
    return ok(yield* withScratchContainer(scratch, host, (id) => use(containerShell(host, id, '0:0', undefined))))
  })
}

function outcomeOf(
  database: Database,
  {damage, tables, unchecked}: SqliteCheck,
  {service}: StagingArea,
): DatabaseCapture {
  if (tables !== undefined) return {database, method: 'files', tables}
  if (damage === undefined) return {database, method: 'files', ...defined({uncounted: unchecked})}

  // Applications such as Home Assistant rename a damaged database to NAME.corrupt.DATE, and never use it again.
  const remedy = /[._-]corrupt[^/]*$/i.test(database.name)
    ? 'This file looks like the leftover of a damaged database. If you no longer need it, delete it, or add it to the exclude setting'
    : `Repair the database, or restore it from an earlier backup of ${service.name}. If the file is no longer in use, delete it or exclude it`
  return {database, method: 'files', problem: {problem: `the SQLite database is damaged: ${damage}`, remedy}}
}
