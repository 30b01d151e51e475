import {randomUUID} from 'node:crypto'
import {ok, okAsync, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {counted} from '../../../domain/text/lines.js'
import {DISPLACED_FOLDER, LOADING_FOLDER} from '../../core/drivers/metadata.js'
import {NO_FOLLOW} from '../../core/programs/no-follow.js'
import {toBytes, toText} from '../../core/programs/tar-format.js'
import {MOVE, withMoveMounts, type Move} from '../files/in-place/private-mount.js'
import {userShell} from './connect.js'
import {containerShell, withScratchContainer} from './containers.js'
import type {RowCounts} from './engine.js'
import {engineOf, titleOf} from './list.js'
import {totalsOf, type StoredDump} from './manifest.js'
import enterNewDirectory from './scripts/enter-new-directory.sh'
import moveContents from './scripts/move-contents.sh'
import {isRootOn, Shell} from './shell.js'

export const NOBODY = '65534:65534'

const NEW_DIRECTORY = shellScript([NO_FOLLOW, enterNewDirectory], {DISPLACED_FOLDER, LOADING_FOLDER})
const FIND_ACCOUNT = 'echo "$(id -u -- "$1"):$(id -g -- "$1")"'
export const CHANGE_OWNER = 'chmod 700 -- "$2" && chown -- "$1" "$2"'
/**
 * Shell script that adds the user `$1` (`UID:GID`) to /etc/passwd if it is missing. PostgreSQL's initdb needs a user
 * name, but a container may run with a UID that its image does not list.
 */
export const NAME_USER = `grep -qs "^[^:]*:[^:]*:\${1%:*}:" /etc/passwd || { mkdir -p /etc && echo "homelab:x:$1::/:/bin/false" >>/etc/passwd; }`
/**
 * Shell script that prints the ID of the Docker image `$1`. If that image is missing, it pulls `$2` and prints its ID
 * instead.
 */
const FIND_IMAGE = `id_of() { docker image inspect --format '{{.Id}}' -- "$1" 2>/dev/null; }
id_of "$1" || { docker pull --quiet -- "$2" >/dev/null && id_of "$2"; }`

/** A dump that is ready to be loaded on a host. */
export interface DumpToLoad {
  readonly dump: StoredDump
  /** The folder that contains the files of the database dump. */
  readonly folder: string
  /**
   * The Docker image with the database programs that load the dump. If absent, the programs installed on the host are
   * used.
   */
  readonly image?: string | undefined
  /** The `UID:GID` as which root loads the dump without a container. Default: `nobody`. */
  readonly account?: string | undefined
  /** Limits the memory and processes of the container. */
  readonly isTest?: boolean
}

export interface LoadSummary {
  /** For example `PostgreSQL (12 tables, 3400 rows)`. */
  readonly summary: string
  /** How the loaded database differs from the original. Each warning names the database. */
  readonly warnings: readonly string[]
}

/**
 * Finds the Docker image of the container in which a dump was made, and pulls it if it is missing. Fails with
 * `not-found`.
 */
export function imageFor(
  {container}: StoredDump,
  imageOf: (id: string) => string,
  host: Shell,
): ResultAsync<string | undefined, Failure> {
  if (container === undefined) return okAsync(undefined)

  const {digest, image} = container
  return host
    .run(FIND_IMAGE, {args: [imageOf(image), digest ?? image]})
    .map((id) => id.trim())
    .mapErr((failed) =>
      failed.kind === 'unreachable'
        ? failed
        : failure('not-found', `the image ${digest ?? image} is missing, and cannot be pulled: ${failed.message}`),
    )
}

/**
 * Returns the `UID:GID` as which a dump is loaded without a container, or undefined if the host's login is not root and
 * so cannot switch users. The backup has no say, because a dump can run commands. Fails with `refused` if the account is
 * missing or is root.
 * @param runAs a user name or `UID:GID` from the config file. Default: the engine's system account.
 */
export function accountFor(
  dump: StoredDump,
  runAs: string | undefined,
  host: Shell,
): ResultAsync<string | undefined, Failure> {
  const name = runAs ?? engineOf(dump.engine)?.dumper.account ?? ''
  const hint = `Install the database server, or name its account with "run_as" under "databases" in the config file`
  return safeTry(async function* () {
    if (!(yield* isRootOn(host))) return ok(undefined)

    const account = name.includes(':') ? name : (yield* host.run(FIND_ACCOUNT, {args: [name]})).trim()
    if (!/^\d+:\d+$/.test(account)) return fail('refused', `the account ${name} does not exist on the host`, {hint})
    if (!/^0+:/.test(account)) return ok(account)
    return fail('refused', 'refusing to load the dump as root, because a dump can run commands', {
      hint: 'Set "run_as" to another account, or restore with --to DIR and load the dump by hand',
    })
  })
}

/**
 * Creates a database's data directory from a dump. The directory must be missing or empty, and will belong to the user
 * that loads the dump. Passes on the failures of `Dumper.load` and `Shell.run`.
 * @param directory a path without symbolic links
 */
export function loadInto(load: DumpToLoad, directory: string, host: Shell): ResultAsync<LoadSummary, Failure> {
  return safeTry(async function* () {
    if ((yield* host.run(NEW_DIRECTORY, {args: [directory]})) === '') {
      return loadIntoEmpty(load, directory, directory, host)
    }

    // The database server needs an empty data directory, but this one has entries such as `lost+found`. Load the dump
    // into a new subdirectory, and then move the files up.
    const inner = `${directory}/${LOADING_FOLDER}`
    yield* host.run(`${NEW_DIRECTORY}\nchmod a+x . && mkdir ${LOADING_FOLDER}`, {args: [directory]})
    const loaded = yield* loadIntoEmpty(load, inner, directory, host)
    yield* moveLoaded(inner, directory, host)
    return ok(loaded)
  })
}

/**
 * Moves a loaded database into its data directory, which must be missing or empty and on the same filesystem. Ctrl-C
 * does not stop the move. Fails like `Shell.run` and `withMoveMounts`.
 */
export function moveLoaded(loaded: string, directory: string, host: Shell): ResultAsync<unknown, Failure> {
  const contents: Move = [toBytes(`${loaded}/*`), toBytes(`${directory}/*`)]
  return withMoveMounts(
    host,
    () => [contents],
    (chooseMount, programs) => {
      const script = shellScript([NEW_DIRECTORY, MOVE, toText(chooseMount(contents)), moveContents])
      return new Shell(programs.uninterruptible(), host.host, undefined).run(script, {args: [directory, loaded]})
    },
  )
}

/**
 * Loads a database dump into an empty data directory.
 * @param key identifies the temporary Docker container that loads the dump
 */
function loadIntoEmpty(
  {account = NOBODY, dump, folder, image, isTest}: DumpToLoad,
  directory: string,
  key: string,
  host: Shell,
): ResultAsync<LoadSummary, Failure> {
  const {container, user = NOBODY} = dump
  return safeTry(async function* () {
    if (image === undefined) {
      const isRoot = yield* isRootOn(host)
      if (isRoot) yield* host.run(`${NEW_DIRECTORY}\nchmod 700 . && chown -- "$2" .`, {args: [directory, account]})

      const shell = isRoot ? userShell(host, account, directory) : new Shell(host.programs, host.host, directory)
      return loadAndCompare(dump, folder, shell)
    }

    const inside = container?.path ?? '/scratch'
    // Docker follows links in the source of a mount. Only the right directory has this marker.
    const marker = randomUUID()
    yield* host.run(`${NEW_DIRECTORY}\nchmod 700 . && mkdir "$2"`, {args: [directory, marker]})
    return withScratchContainer({key, image, isTest, mounts: new Map([[directory, inside]])}, host, (id) =>
      containerShell(host, id, '0:0', inside)
        .run(`rmdir -- "$2/$3" || exit\n${NAME_USER}\n${CHANGE_OWNER}`, {args: [user, inside, marker]})
        .andThen(() => loadAndCompare(dump, folder, containerShell(host, id, user, inside))),
    )
  })
}

/**
 * Compares the row counts of a loaded database with those recorded at backup time, and returns a summary. Fails with
 * `check-failed` at the first table that differs.
 */
export function compareRows(recorded: RowCounts, found: RowCounts): Result<string, Failure> {
  const counts = new Map(Object.entries(found))
  for (const [table, rows] of Object.entries(recorded)) {
    const count = counts.get(table)
    if (count === undefined) return fail('check-failed', `the table ${table} is missing`)
    if (count !== rows) {
      return fail('check-failed', `the restored table ${table} has ${counted(count, 'row')} instead of ${rows}`)
    }
  }

  const {rows, tables} = totalsOf(found)
  return ok(`${counted(tables, 'table')}, ${counted(rows, 'row')}`)
}

/** Loads a dump through a shell, and compares the row counts. Fails like `Dumper.load` and `compareRows`. */
export function loadAndCompare(dump: StoredDump, folder: string, shell: Shell): ResultAsync<LoadSummary, Failure> {
  const {contents, engine: name} = dump
  return safeTry(async function* () {
    const engine = engineOf(name)
    if (engine === undefined) return fail('not-supported', `${name} does not support dumps`)

    // A dump can run commands, in the client and in the server.
    const {tables, warnings} = yield* engine.dumper.load(folder, contents, shell.withoutTerminal())
    const totals = yield* compareRows(contents.tables, tables)
    return ok({
      summary: `${engine.title} (${totals})`,
      warnings: warnings.map((warning) => `${titleOf(dump)}: ${warning}`),
    })
  })
}
