import {posix} from 'node:path'
import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {shellScript, withoutComments} from '../../../../domain/shell/script.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import type {Shell} from '../shell.js'
import copyByProgram from './scripts/sqlite/copy-by-program.sh'
import copyByLibrary from './scripts/sqlite/copy.py'
import copy from './scripts/sqlite/copy.sh'
import findTool from './scripts/sqlite/find-tool.sh'
import withSqlite from './scripts/sqlite/with-sqlite.sh'
import {JOURNALS, OPEN_TIMEOUT_SECONDS} from './sqlite.js'

const VARIABLES = {
  BY_LIBRARY: withoutComments(copyByLibrary),
  BY_PROGRAM: shellScript([copyByProgram]),
  JOURNALS: JOURNALS.join(' '),
  OPEN_TIMEOUT_SECONDS,
}

const COPY = shellScript([NO_FOLLOW, findTool, withSqlite, copy], VARIABLES)
const CAN_LOCK = shellScript([findTool, 'find_tool host', '[ -n "$tool" ]'])

/** Shell script that makes only an online backup, and so needs no GNU tools. It takes the arguments of `COPY`. */
const COPY_IN_CONTAINER = shellScript(
  [findTool, withSqlite, 'cd -- "${database%/*}/" || exit', 'find_tool container', 'with_sqlite copy'],
  VARIABLES,
)

/** True if the host can safely copy an SQLite database while it is in use. */
export async function canLockSqlite(host: Shell): Promise<boolean> {
  return (await host.run(CAN_LOCK)).isOk()
}

/**
 * Copies a live SQLite database consistently to the file `copy` in an empty folder. Journal files may be copied next to
 * it. Fails if a link leads to the database, if the disk is full, or if it keeps changing and cannot be locked.
 */
export function copySqlite(file: string, folder: string, host: Shell): ResultAsync<unknown, Failure> {
  return host.run(COPY, {args: argumentsOf(file, folder)})
}

/** Like `copySqlite`, in a scratch container that must mount the database read-only. Fails if it cannot be locked. */
export function copySqliteInContainer(file: string, folder: string, container: Shell): ResultAsync<unknown, Failure> {
  return container.run(COPY_IN_CONTAINER, {args: argumentsOf(file, folder)})
}

function argumentsOf(file: string, folder: string): string[] {
  return [file, encodeURIComponent(posix.basename(file)), folder]
}
