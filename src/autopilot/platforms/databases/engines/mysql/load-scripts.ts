import {COMMON, IS_USER_TABLE} from './dump-scripts.js'

export const SERVER_VERSION = `${COMMON}
daemon=$(find_program mariadbd mysqld) || exit
"$daemon" --no-defaults --version`

/**
 * Defines the shell functions `start`, `stop` and `sql` for a temporary MySQL server. The server shares no port, socket
 * or option file with other servers, and is killed when the script exits.
 * $1: data directory, $2: lines for its option file
 */
const PRIVATE_SERVER = `${COMMON}
data=$1 pid=
daemon=$(find_program mariadbd mysqld) || exit
private=$(mktemp -d /tmp/homelab-mysql.XXXXXX) || exit
# After a failure, the data directory is useless, so there is no reason to wait for a clean shutdown.
trap '[ -z "$pid" ] || { kill -9 "$pid"; wait "$pid"; } 2>/dev/null; rm -rf "$private"' EXIT
trap 'exit 1' HUP INT TERM PIPE
export HOME="$private"
mkdir "$private/files"
printf '%s\\n' '[mysqld]' "$2" "socket=$private/socket" "pid-file=$private/pid" "tmpdir=$private" \\
  "secure-file-priv=$private/files" skip-networking skip-log-bin event-scheduler=OFF max-allowed-packet=1G \\
  innodb-strict-mode=OFF innodb-flush-log-at-trx-commit=0 loose-mysqlx=OFF loose-persisted-globals-load=OFF \\
  loose-skip-slave-start >"$private/my.cnf"
# With "user", mariadb-install-db would change the owner of the system's PAM plugin.
[ "$(id -u)" != 0 ] || echo loose-user=root >>"$private/my.cnf"

server_failed() {
  fail "$1" "$2: $(grep -i error "$private/log" | head -n 2 | tr '\\n' ' ')"
}
sql() {
  "$client" --no-defaults --socket="$private/socket" --user=root $plain --binary-mode --local-infile=0 "$@"
}
start() {
  "$daemon" --defaults-file="$private/my.cnf" --datadir="$data" "$@" </dev/null >"$private/log" 2>&1 &
  pid=$!
  until answer=$(sql --execute='DO 1' </dev/null 2>&1); do
    case $answer in *'Access denied'*) fail task-failed "the scratch server refuses the login: $answer" ;; esac
    kill -0 "$pid" 2>/dev/null || return 1
    sleep 0.1 2>/dev/null || sleep 1
  done
}
stop() {
  kill "$pid"
  wait "$pid" || server_failed task-failed 'the server did not shut down cleanly'
  pid=
}
`

/**
 * Shell script that creates a MySQL data directory from the dump on stdin.
 * $1: data directory, $2: lines for the option file, $3: SQL to run after the dump, $4: the dump's `accounts` setting
 */
export const LOAD = `${PRIVATE_SERVER}
case $("$daemon" --no-defaults --version) in
  *MariaDB*)
    installer=$(find_program mariadb-install-db mysql_install_db) || exit
    "$installer" --defaults-file="$private/my.cnf" --datadir="$data" --auth-root-authentication-method=normal \\
      --skip-test-db --cross-bootstrap
    ;;
  *) "$daemon" --defaults-file="$private/my.cnf" --datadir="$data" --initialize-insecure ;;
esac </dev/null >"$private/log" 2>&1 || server_failed task-failed 'cannot create a data directory'
start || server_failed task-failed 'the server did not start'

# A dump without the system tables has no time zones, which the official images load when they create a data directory.
if [ "$4" = own ] && [ -d /usr/share/zoneinfo ] && converter=$(find_program mariadb-tzinfo-to-sql mysql_tzinfo_to_sql); then
  "$converter" /usr/share/zoneinfo | sql mysql
fi >/dev/null 2>&1

# The dump disables only foreign key checks, but a running MariaDB also tolerates rows that violate a CHECK constraint.
keep_rows='/*M!100201 SET check_constraint_checks = OFF */;'
# The dump replaces the accounts, so everything runs in one session. A signal interrupts only a wait for a background job.
exec 3<&0
{ echo "$keep_rows"; cat <&3; printf '%s\\n' "$3"; } | sql --comments --max-allowed-packet=1G >/dev/null 2>"$private/errors" &
wait $! || fail check-failed "cannot load the dump: $(grep '^ERROR' "$private/errors" | tail -n 1)"
stop`

/**
 * Shell script that restarts the temporary server after a dump was loaded, and prints the results of CHECK TABLE and
 * the row counts.
 * $1: data directory, $2: lines for the option file, $3: not empty if the system tables come from an older MariaDB
 */
export const CHECK = `${PRIVATE_SERVER}
start --skip-grant-tables || server_failed check-failed 'the server did not start with the loaded data'
sql >"$private/checks" <<'SQL' || exit
SELECT CONCAT('CHECK TABLE ', name, '; SELECT ''rows'', COUNT(*), ', QUOTE(table_schema), ', ', QUOTE(table_name),
  ' FROM ', name, IF(table_type = 'SYSTEM VERSIONED', ' FOR SYSTEM_TIME ALL;', ';'))
FROM (
  SELECT table_schema, table_name, table_type,
    CONCAT('\`', REPLACE(table_schema, '\`', '\`\`'), '\`.\`', REPLACE(table_name, '\`', '\`\`'), '\`') AS name
  FROM information_schema.tables WHERE ${IS_USER_TABLE}
) AS user_tables
SQL
sql <"$private/checks" 2>"$private/errors" || fail check-failed "cannot read a table: $(grep '^ERROR' "$private/errors")"
if [ -n "$3" ]; then
  upgrader=$(find_program mariadb-upgrade mysql_upgrade) || exit
  "$upgrader" --no-defaults --socket="$private/socket" --force --upgrade-system-tables >"$private/log" 2>&1 ||
    server_failed task-failed 'cannot upgrade the system tables'
fi
stop`

/**
 * Shell script that checks that each named file in the folder $1 is a regular file. Symbolic links are rejected,
 * because a link in a backup could point to any file on the host.
 */
export const REQUIRE_FILES = `cd "$1" || exit
shift
for file; do
  if [ ! -f "./$file" ] || [ -L "./$file" ]; then
    echo "check-failed: $file is missing from the dump" >&2
    exit 1
  fi
done`
