// Shell scripts for MariaDB and MySQL. A script that fails starts its error message with the failure kind.
import {shellWord} from '../../../../../domain/text/shell-words.js'

/**
 * The start of every MySQL script, which finds the programs. MariaDB 11 images have only the `mariadb` names, and MySQL
 * has only the `mysql` names.
 */
export const COMMON = `PATH=$PATH:/usr/sbin:/usr/libexec
unset MYSQL_HOST MARIADB_HOST MYSQL_PWD
fail() {
  printf '%s: %s\\n' "$1" "$2" >&2
  exit 1
}
find_program() {
  command -v "$1" || command -v "$2" || fail not-supported "neither $1 nor $2 is installed"
}
client=$(find_program mariadb mysql) || exit
plain='--batch --raw --skip-column-names --default-character-set=utf8mb4'
`

/**
 * Shell script that logs in to MySQL and defines the functions `sql` and `with_login`. It sets `is_admin` if the user
 * may read the list of accounts.
 * $1: data directory, $2: server, $3: port, $4: user, stdin: password. Each may be empty.
 */
export const LOGIN = `${COMMON}
data=$1 server=$2 port=$3 declared_user=$4 declared_password=$(cat)
shift 4
dumper=$(find_program mariadb-dump mysqldump) || exit

# The system's option files are ignored, because they can redirect the client or leave data out of a dump.
with_login() (
  program=$1
  shift
  [ -z "$password" ] || export MYSQL_PWD="$password"
  exec "$program" "$defaults" \${user:+"--user=$user"} \${socket:+"--socket=$socket"} \${server:+"--host=$server"} $transport "$@"
)
sql() {
  with_login "$client" $plain --local-infile=0 --connect-timeout=20 --execute="$1"
}
try_login() {
  user=$1 password=$2 defaults=\${3:---no-defaults} is_admin=
  if ! answer=$(sql 'SELECT @@datadir' 2>&1); then
    case $problem in *'Access denied'*) ;; *) problem=$answer ;; esac
    return 1
  fi
  if [ -n "$data" ] && ! [ "$(sql 'SELECT @@datadir')" -ef "$data" ]; then
    problem="the server uses another data directory"
    return 1
  fi
  if sql 'SELECT 1 FROM mysql.user LIMIT 0' 2>/dev/null; then is_admin=yes; fi
}
try_admin() {
  try_login "$@" && [ -n "$is_admin" ]
}
# Prints the variable $1, or the file that the official or the linuxserver.io images read instead.
setting() {
  eval "value=\\$$1 file=\\\${$1_FILE:-\\$FILE__$1}"
  if [ -n "$value" ] || [ -z "$file" ]; then printf %s "$value"; else cat "$file" 2>/dev/null; fi
}
try_logins() {
  if [ -n "$declared_user$declared_password" ]; then
    try_login "\${declared_user:-root}" "$declared_password"
    return
  fi
  for prefix in MARIADB MYSQL; do
    secret=$(setting \${prefix}_ROOT_PASSWORD)
    admin=$(setting \${prefix}_ROOT_USER)
    [ -n "$secret" ] && try_admin "\${admin:-root}" "$secret" && return
  done
  try_admin root '' && return
  try_admin "$(id -un 2>/dev/null)" '' && return
  for file in "$HOME/.my.cnf" /etc/mysql/debian.cnf; do
    [ -r "$file" ] && try_admin '' '' "--defaults-file=$file" && return
  done
  name=$(setting MARIADB_USER) secret=$(setting MARIADB_PASSWORD)
  name=\${name:-$(setting MYSQL_USER)} secret=\${secret:-$(setting MYSQL_PASSWORD)}
  [ -n "$name" ] && try_login "$name" "$secret"
}
list_sockets() {
  grep -E ' /.*(mysql|maria)' /proc/net/unix | sed 's|^[^/]*||' | grep -v 'mysqlx[.]sock$'
  for name in $(grep -lxE 'mariadbd|mysqld' /proc/[0-9]*/comm); do
    # A process in a container has two IDs, and can name any socket.
    grep -qE '^NSpid:([[:space:]]+[0-9]+){2}' "\${name%comm}status" ||
      tr '\\0' '\\n' <"\${name%comm}cmdline" | sed -n 's/^--socket=//p'
  done
}
log_in() {
  socket= problem=
  if [ -n "$server$port" ]; then
    server=\${server:-127.0.0.1} transport="--protocol=tcp --port=\${port:-3306}"
    # From 11.4 on, the client would refuse all older servers that have no signed certificate.
    case $("$client" --version) in *MariaDB*) transport="$transport --skip-ssl-verify-server-cert" ;; esac
    try_logins
    return
  fi
  transport=--protocol=socket
  for socket in $(list_sockets 2>/dev/null | sort -u); do
    # A socket of another user must not receive a password.
    [ "$(stat -c %u "$socket" 2>/dev/null)" = "$(stat -c %u "$data/mysql" 2>/dev/null)" ] && try_logins && return
  done
  socket=
  try_logins
}
if ! log_in; then
  case $problem in *'Access denied'*) fail authentication "$problem" ;; esac
  fail task-failed "\${problem:-no login may read the databases}"
fi
`

/** Shell script that logs in like `LOGIN`, and prints `admin` if the user may read the list of accounts. */
export const CHECK_LOGIN = `${LOGIN}
[ -z "$is_admin" ] || echo admin`

/**
 * The MySQL server variables that are saved with a dump. A restore needs the same values, because they affect the
 * on-disk format and which tables and accounts can be created.
 */
export const VARIABLES = [
  'lower_case_table_names',
  'innodb_page_size',
  'innodb_data_file_path',
  'innodb_undo_tablespaces',
  'innodb_file_per_table',
  'innodb_default_row_format',
  'aria_block_size',
  'default_authentication_plugin',
]

/** A MySQL password hash that matches no known password. It is used to prevent logins to an account. */
export const UNUSABLE_HASH = `*${'0'.repeat(40)}`

export const SYSTEM_SCHEMAS = ['mysql', 'sys', 'information_schema', 'performance_schema']

/**
 * The MySQL storage engines that keep their rows in the data directory. Other engines keep rows in memory, in other
 * tables or on other servers.
 */
const STORING_ENGINES = ['InnoDB', 'MyISAM', 'Aria', 'CSV', 'ARCHIVE', 'ROCKSDB']

export const sqlList = (words: readonly string[]): string => words.map((word) => `'${word}'`).join(', ')

export const IS_USER_TABLE = `table_schema NOT IN (${sqlList(SYSTEM_SCHEMAS)})
  AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND engine IN (${sqlList(STORING_ENGINES)})`

/**
 * Shell script that prints a MySQL server's variables and databases as tab-separated records. The first field is the
 * record type. It takes the same arguments as `LOGIN`.
 */
export const INSPECT = `${CHECK_LOGIN}
sql "SHOW GLOBAL VARIABLES WHERE variable_name IN (${sqlList(['version', ...VARIABLES])});
  SELECT 'database', HEX(schema_name) FROM information_schema.schemata ORDER BY 2;
  SELECT 'size', HEX(table_schema), SUM(data_length + index_length) FROM information_schema.tables
    WHERE ${IS_USER_TABLE} GROUP BY table_schema;
  SELECT DISTINCT 'needs-lock', HEX(table_schema) FROM information_schema.tables
    WHERE ${IS_USER_TABLE} AND engine <> 'InnoDB'" || exit
[ -n "$data" ] || exit 0
cd "$data" && ls >/dev/null || exit
du -skcL -- */ ibdata* 2>/dev/null | { set -- $(tail -n 1); printf 'disk-kib\\t%s\\n' "$1"; }
for folder in *; do
  for file in "$folder"/*.frm "$folder"/*.ibd "$folder"/*.sdi; do
    [ -f "$file" ] && printf 'folder\\t%s\\n' "$folder" && break
  done
done
for file in * .*; do
  [ -f "$file" ] && [ -r "$file" ] && printf 'file\\t%s\\n' "$file"
done
true`

/**
 * SQL query that generates `CREATE USER` statements for the missing owners of views and stored programs. These objects
 * do not work without their owner. The new accounts cannot log in. The query reads the variables `@no_login` and
 * `@existing`.
 */
const CREATE_DEFINERS = `
SELECT CONCAT('CREATE USER IF NOT EXISTS ', account, ' ', @no_login, '; GRANT ALL ON ', quoted, '.* TO ', account, ';') FROM (
  SELECT CONCAT(QUOTE(SUBSTRING_INDEX(definer, '@', 1)), '@', QUOTE(SUBSTRING_INDEX(definer, '@', -1))) AS account,
    CONCAT('\`', REPLACE(name, '\`', '\`\`'), '\`') AS quoted
  FROM (
    SELECT definer, table_schema AS name FROM information_schema.views
    UNION SELECT definer, trigger_schema FROM information_schema.triggers
    UNION SELECT definer, routine_schema FROM information_schema.routines
    UNION SELECT definer, event_schema FROM information_schema.events
  ) AS objects
  WHERE name NOT IN (${sqlList(SYSTEM_SCHEMAS)}) AND definer <> '' AND HEX(definer) <> HEX(@existing)
) AS definers ORDER BY 1`

/**
 * Shell script that prints a MySQL dump.
 * $1: data directory, $2: server, $3: port, $4: user, $5: which MySQL accounts to include, other arguments: options for
 * `mysqldump`
 */
export const DUMP = `${LOGIN}
accounts=$1 existing="''"
shift
quote() {
  printf "'%s'" "$(printf %s "$1" | sed "s/['\\\\\\\\]/&&/g")"
}
case $(sql 'SELECT @@version') in
  *MariaDB*) is_mariadb=yes no_login="IDENTIFIED BY PASSWORD '${UNUSABLE_HASH}'" ;;
  *) is_mariadb= no_login='ACCOUNT LOCK' ;;
esac
if [ "$accounts" = own ]; then
  existing='CURRENT_USER()'
  # MariaDB shows users their password hash among their grants. MySQL does not.
  if [ -z "$is_mariadb" ]; then
    account=$(sql 'SELECT CURRENT_USER()') || exit
    printf 'CREATE USER %s@%s IDENTIFIED BY %s;\\n' "$(quote "\${account%@*}")" "$(quote "\${account##*@}")" "$(quote "$password")"
  fi
  grants=$(sql 'SHOW GRANTS') || exit
  printf '%s\\n' "$grants" | sed -n 's/^GRANT .* ON .*/&;/p'
  secret=$(sed -n 's/^password=//p' "$data/.my-healthcheck.cnf" 2>/dev/null)
  for host in localhost 127.0.0.1 ::1; do
    [ -z "$secret" ] || printf "CREATE USER healthcheck@'%s' IDENTIFIED BY %s;\\n" "$host" "$(quote "$secret")"
  done
fi
if [ "$accounts" != all ]; then
  sql "SET @no_login = $(quote "$no_login"), @existing = $existing; "${shellWord(CREATE_DEFINERS)} || exit
fi
help=$("$dumper" --no-defaults --help)
for option in --set-gtid-purged=OFF --column-statistics=0 --dump-history; do
  case $help in *"\${option%=*}"*) set -- "$option" "$@" ;; esac
done
# With one row per statement, rows can be counted, and a new row does not change the lines after it.
with_login "$dumper" --skip-extended-insert --no-autocommit --skip-dump-date --routines --events --triggers --hex-blob \\
  --no-tablespaces --default-character-set=utf8mb4 --max-allowed-packet=1G --flush-privileges \\
  --ignore-table=mysql.innodb_table_stats --ignore-table=mysql.innodb_index_stats "$@"`

/**
 * awk rules that follow the structure of a dump. They set `table` to the tab-separated names of the current database
 * and table, and `isData` while INSERT statements are the rows of that table.
 */
export const TRACK_TABLE = `
  function unquote(line) {
    sub(/^[^\`]*\`/, "", line)
    sub(/\`$/, "", line)
    gsub(/\`\`/, "\`", line)
    return line
  }
  /^DELIMITER / { isRoutine = $2 != ";"; isData = 0 }
  isRoutine { next }
  /^-- Current Database: / { database = unquote($0) }
  /^-- Table structure for table / { table = database "\\t" unquote($0); isData = 0 }
  /^[)] ENGINE=(${STORING_ENGINES.join('|')})( |;|$)/ { if (database != "mysql") { rows[table] = 0; isData = 1 } }`

/**
 * Shell script that prints the row count, database and name of each table in the MySQL dump $1. Fails if the dump is
 * truncated.
 */
export const COUNT_DUMP = `cut -b 1-500 <"$1" | LC_ALL=C awk '
  { last = $0 }
  /^INSERT INTO / { if (isData) rows[table]++; next }
  ${TRACK_TABLE}
  END {
    if (last != "-- Dump completed") { print "check-failed: the dump is cut off" | "cat >&2"; exit 1 }
    for (table in rows) printf "%.0f\\t%s\\n", rows[table], table
  }'`
