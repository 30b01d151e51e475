// Copies live SQLite databases. Even as a reader, SQLite creates, truncates and chowns the `-wal` and `-shm` files, by
// their absolute paths. The application can redirect those, so root confines SQLite to the folder that it has entered.
import {posix} from 'node:path'
import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {shellWord} from '../../../../domain/text/shell-words.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import type {Shell} from '../shell.js'
import {JOURNALS, NO_PYTHON, OPEN_TIMEOUT_SECONDS, PROGRAM_OPTIONS} from './sqlite.js'

/** Shell script that enters the folder of the database `$1` unless a link leads there, and sets `database` to `./NAME`. */
export const ENTER_DATABASE_FOLDER = `${NO_FOLLOW}
folder=\${1%/*}
database=./\${1##*/}
enter "\${folder:-/}"`

/** Python program that gets a read lock on a database in the current folder, and copies it if the action is `copy`. */
const BY_LIBRARY = `import os, sqlite3, sys
name, work, action, confines = sys.argv[1:]
try:
    if action == "copy":
        copy = sqlite3.connect(work + "/copy")
        copy.execute("pragma journal_mode = off").fetchall()
    if confines:
        # From here on, an import would load the code of the application.
        sys.meta_path.clear()
        os.chroot(".")
    database = sqlite3.connect("file:./" + name + "?mode=ro", uri=True, timeout=10, isolation_level=None)
    database.execute("begin")
    database.execute("pragma schema_version")
    if action == "copy":
        database.backup(copy)
except BaseException as error:
    sys.exit(str(error))`

/**
 * Shell script that does the same with the sqlite3 program. None of its statements evaluates anything from the
 * database's schema. To confine the program, it needs its own mount namespace.
 */
const BY_PROGRAM = `name=$1 work=$2 action=$3 confines=$4
if [ -n "$confines" ]; then
  mkdir -p -- "$work/source" || exit
  mount --no-canonicalize --rbind . "$work/source" || exit
else
  ln -sfn -- "$PWD" "$work/source" || exit
fi
cd -- "$work" || exit
backup=
[ "$action" != copy ] || backup='.backup copy'
exec sqlite3 \${confines:+-nofollow} ${PROGRAM_OPTIONS} "file:source/$name?mode=ro" >/dev/null <<SQL
begin;
select count(*) from sqlite_master;
$backup
SQL`

/** Shell script that sets `confines` for root. */
const CONFINE_ROOT = `confines=
[ "$(id -u)" != 0 ] || confines=yes`

/** Shell script that sets `tool` to what can lock a database, or to nothing. It reads `confines`. */
const FIND_TOOL = `tool=
unshare=\${confines:+unshare --mount}
if python3 -I -c 'import sqlite3; sqlite3.Connection.backup' 2>/dev/null; then
  tool=library
elif $unshare sqlite3 \${confines:+-nofollow} -version >/dev/null 2>&1; then
  tool=program
fi`

/**
 * Defines `with_sqlite lock` and `with_sqlite copy`. A FIFO can appear at any moment, so the tool is killed if it does
 * not begin to copy in time. Once it does, it has opened all files.
 * $2: the database's URL-encoded name, $3: folder for the copy
 */
const WITH_SQLITE = `${FIND_TOOL}
name=$2 work=$3
kill_if_stuck() {
  pid=$1 seconds=0
  while [ "$seconds" -lt ${OPEN_TIMEOUT_SECONDS} ]; do
    sleep 1 || return
    kill -0 "$pid" || return
    seconds=$((seconds + 1))
  done
  if [ "$action" = lock ] || [ ! -s "$work/copy" ]; then
    kill -KILL "$pid"
  fi
}
with_sqlite() {
  action=$1
  for suffix in '' -shm ${JOURNALS.join(' ')}; do
    [ ! -e "$database$suffix" ] || [ -f "$database$suffix" ] || return
  done
  set -- "$name" "$work" "$action" "$confines"
  case $tool in
    library) python3 -I -X utf8 -c ${shellWord(BY_LIBRARY)} "$@" & ;;
    program) $unshare sh -c ${shellWord(BY_PROGRAM)} sh "$@" & ;;
    *) return 1 ;;
  esac
  reader=$!
  kill_if_stuck "$reader" >/dev/null 2>&1 &
  watchdog=$!
  wait "$reader"
  status=$?
  kill "$watchdog" 2>/dev/null
  return "$status"
}`

/**
 * Shell script that copies an SQLite database to the file `copy` in an empty folder. It uses the first method that
 * works:
 * 1. A plain copy, if the database is idle. Opening it with SQLite could leave `-wal` and `-shm` files behind.
 * 2. SQLite's online backup.
 * 3. A plain copy of the database and its journals, which is crash-consistent.
 * $1: database, $2: its URL-encoded name, $3: folder
 */
const COPY = `${ENTER_DATABASE_FOLDER}
${CONFINE_ROOT}
${WITH_SQLITE}
copy=$work/copy
# Unlike cp and cmp, dd can open a file without waiting for a FIFO.
read_file() {
  dd iflag=nofollow,nonblock bs=128K status=none "$@"
}
copy_file() {
  suffix=$1
  read_file if="$database$suffix" of="$copy$suffix" conv=sparse || return
  touch --no-dereference --reference="$database$suffix" -- "$copy$suffix"
}
copy_files() {
  rm -f -- "$copy" "$copy"-*
  [ -f "$database" ] && copy_file '' || return
  for journal in ${JOURNALS.join(' ')}; do
    [ ! -s "$database$journal" ] || copy_file "$journal" 2>/dev/null
  done
  # A journal may have gone meanwhile. The comparison decides.
  return 0
}
is_unchanged() {
  for suffix in ${JOURNALS.join(' ')} ''; do
    if [ -e "$copy$suffix" ]; then
      read_file if="$database$suffix" 2>/dev/null | cmp -s -- - "$copy$suffix" || return
    else
      [ ! -s "$database$suffix" ] || return
    fi
  done
}
has_no_writer() {
  [ -z "$tool" ] || [ "$(od -An -tu1 -j18 -N1 "$copy")" -eq 2 ] || with_sqlite lock 2>/dev/null
}
if [ ! -s "$database-wal" ] && [ ! -s "$database-journal" ]; then
  copy_files || exit
  has_no_writer && is_unchanged && exit
fi
rm -f -- "$copy" "$copy"-*
with_sqlite copy && exit
for attempt in 1 2 3; do
  copy_files || exit
  is_unchanged && exit
done
[ -n "$tool" ] || echo '${NO_PYTHON}' >&2
exit 1`

/** Shell script that makes only an online backup, and so needs no GNU tools. It takes the arguments of `COPY`. */
const COPY_IN_CONTAINER = `cd -- "\${1%/*}/" || exit
database=$1 confines=
${WITH_SQLITE}
with_sqlite copy`

/** True if the host can safely copy an SQLite database while it is in use. */
export async function canLockSqlite(host: Shell): Promise<boolean> {
  return (await host.run(`${CONFINE_ROOT}\n${FIND_TOOL}\n[ -n "$tool" ]`)).isOk()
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
