import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {prose, runOn} from '../../../domain/text/advice.js'
import {containerShell, readImage, withScratchContainer, writableMounts, writersOf} from './containers.js'
import type {Database} from './engine.js'
import {checkSqlite, copySqlite, hasSqliteTool, JOURNALS, type SqliteCheck} from './engines/sqlite.js'
import type {DatabaseCapture, Stage} from './outcome.js'
import type {Shell} from './shell.js'

const EMPTY_FOLDER = 'rm -rf -- "$1" && mkdir -m 700 -- "$1"'
/**
 * Shell script that prints the suffix, such as `-wal`, of each journal file next to the SQLite copy in the folder `$1`.
 */
const LIST_JOURNALS = `for suffix in ${JOURNALS.join(' ')}; do [ ! -s "$1/copy$suffix" ] || echo "$suffix"; done`

/**
 * Shell script that moves the copy of an SQLite database and its journal files into the staging folder. It gives them
 * the original's owner and mode, and prints their suffixes. It accepts only regular files, because the copy might come
 * from an untrusted container.
 * $1: folder with the copy, $2: the original, $3: its path in the staging folder
 */
const MOVE_TO_STAGE = `mkdir -p -- "\${3%/*}" || exit
for suffix in '' ${JOURNALS.join(' ')}; do
  file=$1/copy$suffix
  [ -z "$suffix" ] || [ -s "$file" ] || continue
  [ -f "$file" ] && [ ! -L "$file" ] || { echo "$2$suffix is not a regular file" >&2; exit 1; }
  cp --attributes-only --preserve=mode,ownership -- "$2" "$file" && mv -- "$file" "$3$suffix" || exit
  echo "suffix$suffix"
done`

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
export function captureSqlite(database: Database, path: string, stage: Stage): ResultAsync<DatabaseCapture, Failure> {
  const {folder, host} = stage
  const work = `${folder}/.sqlite`
  return safeTry(async function* () {
    yield* host.run(EMPTY_FOLDER, {args: [work]})
    const checked = await withSqliteTool(path, work, host, (shell, file) => copyAndCheck(file, work, shell))
    const placed = await checked.asyncAndThen(() => host.run(MOVE_TO_STAGE, {args: [work, path, folder + path]}))
    // Delete the failed copy, so that it does not use up the space that the next one needs.
    warnOnFailure(await host.run('rm -rf -- "$1"', {args: [work]}), `delete ${work}`, host.programs)
    const suffixes = (yield* placed).match(/(?<=^suffix).*$/gm) ?? []
    const staged = suffixes.map((suffix) => path + suffix)
    return ok({...outcomeOf(database, yield* checked, stage), method: 'copy' as const, staged})
  }).mapErr((failed) =>
    failed.message.endsWith('sqlite3 is not installed')
      ? failure('not-supported', 'sqlite3 is not installed', {
          hint: prose`Install sqlite3 on the host of the service: ${runOn('host')`apt install sqlite3`}`,
        })
      : failed,
  )
}

/**
 * Checks the integrity of an SQLite database that has not been written to for days. Such a database can be checked in
 * place, without making a copy. Returns the failures of `Shell.run`.
 */
export function checkIdleSqlite(database: Database, path: string, stage: Stage): ResultAsync<DatabaseCapture, Failure> {
  return checkSqlite(path, {isQuick: true, mergesWal: false}, stage.host).map((check) =>
    outcomeOf(database, check, stage),
  )
}

function copyAndCheck(file: string, work: string, shell: Shell): ResultAsync<SqliteCheck | undefined, Failure> {
  return safeTry(async function* () {
    yield* copySqlite(file, work, shell)
    const journals = yield* shell.run(LIST_JOURNALS, {args: [work]})
    // Skip the integrity check if the database copy has a rollback journal. SQLite would apply the journal on opening
    // the copy, and a malicious journal can make SQLite delete any file by naming it as its "super-journal".
    if (journals.includes('-journal')) return ok(undefined)
    return checkSqlite(`${work}/copy`, {isQuick: true, mergesWal: journals !== ''}, shell)
  })
}

/**
 * Calls `use` with a shell that can run SQLite. Prefers the SQLite tools on the host. If the host has none, tries a
 * temporary container made from the application's image.
 */
function withSqliteTool<T>(
  path: string,
  work: string,
  host: Shell,
  use: (shell: Shell, file: string) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  return safeTry(async function* () {
    const [writer] = (await hasSqliteTool(host)) ? [] : yield* writersOf(path, host)
    if (writer === undefined) return use(host, path)

    const mounts = new Map([writer.source, work].map((mounted) => [mounted, mounted]))
    const image = await readImage(writer, host)
    const inContainer = withScratchContainer({key: work, image: image.id, mounts}, host, (id) =>
      use(containerShell(host, id, '0:0', path), path),
    )
    // Fall back to the host's SQLite tools if the container attempt fails, because the image may not even have a shell.
    return inContainer.orElse(() => host.run(EMPTY_FOLDER, {args: [work]}).andThen(() => use(host, path)))
  })
}

function outcomeOf(database: Database, check: SqliteCheck | undefined, {service}: Stage): DatabaseCapture {
  if (check?.damage === undefined) return {database, method: 'files', ...(check && {tables: check.tables})}

  // Applications such as Home Assistant rename a damaged database to NAME.corrupt.DATE, and never use it again.
  const remedy = /[._-]corrupt[^/]*$/i.test(database.name)
    ? 'This file looks like the leftover of a damaged database. If you no longer need it, delete it, or add it to the exclude setting'
    : `Repair the database, or restore it from an earlier backup of ${service.name}. If the file is no longer in use, delete it or exclude it`
  return {database, method: 'files', problem: {problem: `the SQLite database is damaged: ${check.damage}`, remedy}}
}
