/** Shell scripts and SQL for PostgreSQL. They must work with busybox and dash, and without pg_ctl. */

import {shellWord} from '../../../../domain/text/shell-words.js'
import {DISPLACED_FOLDER} from '../../../core/drivers/metadata.js'

/**
 * Defines shell helpers. `fail` exits with a message, and `major PROGRAM` prints a program's major version.
 * `find_programs VERSION PROGRAM…` locates the PostgreSQL programs, and prefers the newest if VERSION is empty.
 */
const TOOLS = String.raw`
cd /
unset PGSERVICE PGHOSTADDR PGOPTIONS PGCLIENTENCODING
fail() { printf '%s\n' "$*" >&2; exit 1; }
major() { "$1" --version | sed -E 's/^[^0-9]*(9\.[0-9]|[0-9]+).*/\1/'; }
find_programs() {
  wanted=$1; shift
  # The version comes from a file of the service, and becomes part of a program's path.
  case $wanted in *[!0-9.]*) fail 'PG_VERSION has no version number' ;; esac
  PATH=$PATH:/opt/bitnami/postgresql/bin:/usr/local/pgsql/bin
  pattern=$wanted
  [ -n "$pattern" ] || pattern='[1-9][0-9]'
  for folder in /usr/lib/postgresql/$pattern/bin /usr/pgsql-$pattern/bin /usr/libexec/postgresql$pattern; do
    if [ -x "$folder/$1" ]; then PATH=$folder:$PATH; fi
  done
  for program; do
    command -v "$program" >/dev/null || fail "program $program not found"
  done
  [ -z "$wanted" ] || [ "$(major "$1")" = "$wanted" ] || fail "$1 has version $(major "$1"), but the data needs version $wanted"
}
`

/**
 * The start of every script that logs in to PostgreSQL. It finds working credentials, exports them as environment
 * variables, and consumes five arguments.
 * $1: data directory, $2: server, $3: port, $4: user, $5: database (each may be empty), stdin: password
 */
const LOG_IN = String.raw`${TOOLS}
data=$1 server=$2 port=$3 declared_user=$4 declared_database=$5 declared_password=$(cat)
shift 5
export PGCONNECT_TIMEOUT=20 PGAPPNAME=homelab
query() { psql -XwqAt -v VERBOSITY=terse -c "SET search_path = pg_catalog; $1"; }

# Prints the first of the named variables that is set, either directly or as a Docker secret.
setting() {
  for name; do
    eval "value=\$$name file=\$$name""_FILE"
    [ -n "$value" ] || [ ! -r "$file" ] || value=$(cat "$file")
    if [ -n "$value" ]; then printf %s "$value"; return; fi
  done
}

# Only a superuser may read the lock file, and only the server of this data directory has the same one.
check_login() {
  if [ -z "$data" ]; then query 'SELECT 1'; return; fi
  lock=$(query "SELECT pg_read_file('postmaster.pid')") || return
  [ "$lock" = "$(cat "$data/postmaster.pid")" ] || fail "the server on port $PGPORT uses another data directory"
}

# $1: user, $2: password
try_login() {
  [ -n "$1" ] || return
  export PGUSER="$1" PGPASSWORD="$2"
  for host in "$socket" "$server"; do
    for database in "$declared_database" postgres template1; do
      [ -n "$host" ] && [ -n "$database" ] || continue
      export PGHOST="$host" PGDATABASE="$database"
      output=$(check_login 2>&1) && return
      [ -n "$refusal" ] || refusal="cannot log in as $1: $output"
    done
  done
  return 1
}

socket= refusal=
if [ -n "$data" ]; then
  [ -r "$data/postmaster.pid" ] || fail 'the server is not running'
  # The dump will be loaded with the same programs, so a container that has only the client is of no use.
  find_programs "$(cat "$data/PG_VERSION")" pg_dump pg_dumpall psql initdb postgres
  # A copy of a running server's directory has the lock file of the original.
  original=$(sed -n 2p "$data/postmaster.pid")
  [ ! -e "$original/postmaster.pid" ] || [ "$original" -ef "$data" ] || fail 'the server is not running'
  port=$(sed -n 4p "$data/postmaster.pid")
  socket=$(sed -n 5p "$data/postmaster.pid")
  server=$(sed -n 6p "$data/postmaster.pid")
  case $server in '*' | 0.0.0.0) server=127.0.0.1 ;; ::) server=::1 ;; esac
else
  find_programs '' pg_dump pg_dumpall psql
fi
export PGPORT="$port"

password=$declared_password
[ -n "$password" ] || password=$(setting POSTGRES_PASSWORD POSTGRESQL_PASSWORD PGPASSWORD)
# Bitnami's and Red Hat's images have a separate password for the superuser.
admin_password=$declared_password
[ -n "$admin_password" ] || admin_password=$(setting POSTGRESQL_POSTGRES_PASSWORD POSTGRES_POSTGRES_PASSWORD POSTGRESQL_ADMIN_PASSWORD)
[ -n "$admin_password" ] || admin_password=$password
if [ -n "$declared_user" ]; then
  try_login "$declared_user" "$password"
else
  try_login "$(setting POSTGRES_USER PGUSER)" "$password" ||
    try_login postgres "$admin_password" ||
    try_login "$(setting POSTGRESQL_USERNAME POSTGRESQL_USER)" "$password" ||
    try_login "$(id -un 2>/dev/null | grep -vx postgres)" "$password"
fi || fail "$(printf %s "$refusal" | head -n 1)"

# A random key would make every dump differ from the previous one.
restrict=
if pg_dump --help | grep -q -e --restrict-key; then restrict=--restrict-key=homelab; fi
`

/**
 * Shell script that prints, as JSON, a PostgreSQL server's databases and the settings needed to recreate its data
 * directory.
 */
export const DESCRIBE_SERVER = String.raw`${LOG_IN}
query "SELECT json_build_object(
  'isSuperuser', current_setting('is_superuser') = 'on',
  'databases', (
    SELECT json_agg(json_build_object('name', datname, 'canConnect', datallowconn AND has_database_privilege(oid, 'CONNECT')) ORDER BY datname)
    FROM pg_database WHERE datname <> 'template0' AND datconnlimit <> -2),
  'settings', json_strip_nulls(json_build_object(
    'version', substring(current_setting('server_version') FROM '^(9\.[0-9]|[0-9]+)'),
    'superuser', rolname,
    'superuserLogin', CASE WHEN rolcanlogin THEN 'on' ELSE 'off' END,
    'encoding', pg_encoding_to_char(encoding),
    'collate', datcollate,
    'ctype', datctype,
    'localeProvider', to_json(d) ->> 'datlocprovider',
    'locale', coalesce(to_json(d) ->> 'datlocale', to_json(d) ->> 'daticulocale'),
    'checksums', current_setting('data_checksums'),
    'libraries', (SELECT setting FROM pg_settings WHERE name = 'shared_preload_libraries'),
    'cronDatabase', (SELECT setting FROM pg_settings WHERE name = 'cron.database_name'))))
FROM pg_database d, pg_roles r WHERE datname = 'template0' AND r.oid = 10"`

/** SQL expression for `schema.table`, with line breaks replaced by spaces to match the comments in pg_dump's output. */
const TABLE_NAME = `translate(n.nspname || '.' || c.relname, chr(10) || chr(13), '  ')`
const USER_RELATIONS = `pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'`

/** Shell script that describes one database as JSON. Its arguments are those of `LOG_IN`, then the database name. */
export const DESCRIBE_DATABASE = `${LOG_IN}
export PGDATABASE="$1"
query "SELECT json_build_object(
  'sizeBytes', pg_database_size(current_database()),
  'isReadable', NOT EXISTS (SELECT FROM ${USER_RELATIONS} AND c.relkind = 'r' AND NOT has_table_privilege(c.oid, 'SELECT')),
  'extensionTables', ARRAY(SELECT ${TABLE_NAME} FROM ${USER_RELATIONS} AND c.oid IN (SELECT unnest(extconfig) FROM pg_extension)))"`

/**
 * Shell script that dumps PostgreSQL's roles.
 * $1 to $5: connection settings (see `LOG_IN`), other arguments: passed to pg_dumpall
 */
export const DUMP_ROLES = `${LOG_IN}
exec pg_dumpall --no-password --roles-only --database="$PGDATABASE" $restrict "$@"`

/**
 * Shell script that dumps one PostgreSQL database. Its arguments are those of `LOG_IN`, followed by the database name.
 * pg_dump gets the name through PGDATABASE, because it could mistake an argument for a connection string.
 */
export const DUMP_DATABASE = `${LOG_IN}
export PGDATABASE="$1"
exec pg_dump --no-password --create --no-tablespaces --lock-wait-timeout=600000 $restrict`

/**
 * Shell script that writes PostgreSQL's configuration files to stdout as a tar archive. It includes the files that
 * neither initdb nor a dump recreates.
 * $1: data directory
 */
export const PACK_CONFIGURATION = `
cd "$1" || exit
set -- ./PG_VERSION
for name in * .[!.]*; do
  case $name in
    PG_VERSION | postmaster.* | current_logfiles | logfile | *.log | core | core.[0-9]* | .s.PGSQL.*) continue ;;
    *.signal | recovery.conf | backup_label* | backup_manifest | tablespace_map*) continue ;;
  esac
  if [ -d "$name" ]; then
    case $name in
      *backup* | *dump*) is_kept=yes ;;
      base | global | pg_* | pgsql_tmp | log | logs | lost+found | ${DISPLACED_FOLDER}) is_kept= ;;
      *) is_kept=yes ;;
    esac
    [ -n "$is_kept" ] || ls "$name" 2>/dev/null | grep -Eq '[.](conf|crt|key|pem)$' || continue
  fi
  if [ -r "$name" ]; then set -- "$@" "./$name"; fi
done
# GNU tar exits with 1 if a file has changed meanwhile, as in a folder with archived WAL files.
tar -cf - "$@" || { [ $? = 1 ] && tar --version | grep -q GNU; }`

/**
 * Shell script that prints the lines of the dump `$1` at which table data starts and ends, with line numbers.
 * `countRows` derives the row counts from them.
 */
export const OUTLINE_DUMP = String.raw`
LC_ALL=C grep -anoE 'FROM stdin;$|^\\\.$|^-- (Data for Name: .*|load via partition root|PostgreSQL database (cluster )?dump complete$)' "$1"
[ $? -le 1 ]`

/**
 * Shared prelude of the shell scripts that use a temporary PostgreSQL server. It consumes four arguments.
 * $1: data directory, $2: private folder for the socket, $3: version or empty, $4: superuser
 */
const SCRATCH = `${TOOLS}
export PGDATA="$1" PGHOST="$2" PGPORT=5432 PGUSER="$4" PGDATABASE=template1
find_programs "$3" postgres initdb psql
shift 4
# These override the settings that the dump gives to roles and databases.
export PGOPTIONS='-c default_transaction_read_only=off -c statement_timeout=0 -c role=none'
# Detailed errors would quote rows and password hashes.
sql() { psql -XwqAt -v ON_ERROR_STOP=1 -v VERBOSITY=terse "$@"; }

# Loads the output of a command. psql also succeeds if its input ends early, so it has to confirm the last line.
load() {
  last=$({ LC_ALL=C "$@" && printf '\\n%s\\n' '\\echo loaded'; } | sql -o /dev/null) || exit
  [ "$last" = loaded ] || fail 'the dump was not read to its end'
}
`

/**
 * Shell script that creates a PostgreSQL data directory and starts a server on it.
 * $1: libraries to preload, $2: database of pg_cron, other arguments: passed to initdb
 */
export const START_SERVER = String.raw`${SCRATCH}
libraries=$1 cron_database=$2
shift 2
mkdir -m 700 "$PGHOST" || exit
initdb --no-sync --auth=reject --username="$PGUSER" "$@" >/dev/null || exit

echo 'local all all trust' >"$PGHOST/hba.conf"
(
  postgres -k "$PGHOST" -c listen_addresses= -c hba_file="$PGHOST/hba.conf" -c logging_collector=off \
    -c fsync=off -c full_page_writes=off -c autovacuum=off -c maintenance_work_mem=256MB \
    -c log_min_error_statement=panic -c log_error_verbosity=terse \
    -c shared_preload_libraries="$libraries" -c cron.database_name="$cron_database" \
    -c cron.launch_active_jobs=off -c timescaledb.restoring=on
  echo $? >"$PGHOST/status"
) </dev/null >"$PGHOST/log" 2>&1 &
for _ in $(seq 3000); do
  sql -c 'SELECT 1' >/dev/null 2>&1 && exit
  [ ! -e "$PGHOST/status" ] || break
  sleep 0.1
done
fail "the server did not start: $(tail -n 2 "$PGHOST/log")"`

/**
 * Shell script that loads the dumped PostgreSQL roles from stdin. It does not create the superuser, who already exists.
 * The dump might disable the superuser's login, so the script enables it again for loading the databases.
 */
export const LOAD_ROLES = `${SCRATCH}
existing=$(sql -c "SELECT format('CREATE ROLE %I;', current_user)") || exit
roles() { grep -vxF -e "$existing" && echo 'ALTER ROLE CURRENT_USER LOGIN;'; }
load roles`

/**
 * PL/pgSQL that creates the constraint or index in `definition`, and only warns if existing rows violate it. A running
 * server tolerates such rows, for example after an import with disabled triggers. PostgreSQL before 18 refuses `NOT
 * VALID` for partitioned tables.
 */
const TRY_CONSTRAINT = `BEGIN
  EXECUTE definition;
EXCEPTION
  WHEN foreign_key_violation THEN
    problem := SQLERRM;
    BEGIN
      EXECUTE regexp_replace(definition, ';' || chr(10), ' NOT VALID;');
      RAISE WARNING 'homelab: all rows were kept, but a foreign key applies only to new rows (NOT VALID): %', problem;
    EXCEPTION WHEN wrong_object_type OR feature_not_supported THEN
      RAISE WARNING 'homelab: all rows were kept, but a foreign key was not recreated: %', problem;
    END;
  WHEN unique_violation OR exclusion_violation OR invalid_foreign_key THEN
    RAISE WARNING 'homelab: all rows were kept, but a constraint was not recreated: %', SQLERRM;
END`

/**
 * Program for `sed -E` that adapts a dump for loading, and never changes its rows. It wraps each constraint and index
 * in `TRY_CONSTRAINT`. It also drops pg_dump's empty search path, with which an index fails if its function uses
 * unqualified names, as earthdistance does in Immich.
 */
const PREPARE_DUMP = String.raw`
1,/^-- Data for Name: /{
  /^SELECT pg_catalog.set_config\('search_path', '', false\);$/d
  b
}
/FROM stdin;$/,/^\\\.$/b
/^-- Name: .*; Type: (FK CONSTRAINT|CONSTRAINT|INDEX); Schema: /{
  n
  s/^--$/DO $homelab$ DECLARE problem text; definition text := $homelab_definition$/
  :definition
  n
  /^--$/!b definition
  s/^--$/$homelab_definition$; ${TRY_CONSTRAINT.replaceAll('\n', ' ')} $homelab$;/
}`

/**
 * Shell script that loads the database $1 from the dump on stdin. It prints one line for each constraint that the rows
 * violate.
 */
export const LOAD_DATABASE = `${SCRATCH}
# The dump creates its database, so that the owner, the locale and the settings also return for those that initdb has created.
case $1 in postgres | template1)
  [ "$1" = postgres ] || PGDATABASE=postgres
  sql -o /dev/null -c "ALTER DATABASE $1 IS_TEMPLATE false" \\
    -c "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '$1'" -c "DROP DATABASE $1" </dev/null || exit
esac
if ! (load sed -E ${shellWord(PREPARE_DUMP)}) 2>"$PGHOST/errors"; then
  fail "$(grep -v 'WARNING:' "$PGHOST/errors")"
fi
sed -n 's/^.*WARNING:  homelab: //p' "$PGHOST/errors"`

/**
 * Shell script that checks the restored PostgreSQL database $1. It reads every table and prints its name and row count.
 * It also checks the indexes if the amcheck extension is available.
 */
export const CHECK_DATABASE = String.raw`${SCRATCH}
export PGDATABASE="$1"
sql <<'SQL'
BEGIN;
-- Disables the event triggers of the application.
SET LOCAL session_replication_role = replica;
SET LOCAL client_min_messages = error;
DO $$ BEGIN
  CREATE EXTENSION IF NOT EXISTS amcheck SCHEMA pg_catalog;
EXCEPTION WHEN undefined_file OR feature_not_supported THEN NULL;
END $$;
SELECT format('DO %L', format('BEGIN PERFORM %s.bt_index_check(%s::regclass); END', e.extnamespace::regnamespace, c.oid))
FROM pg_extension e, pg_am a, pg_index i, ${USER_RELATIONS}
  AND e.extname = 'amcheck' AND a.amname = 'btree' AND c.relam = a.oid AND c.relkind = 'i' AND i.indexrelid = c.oid AND i.indisvalid
\gexec
ROLLBACK;
SELECT format('SELECT json_build_array(%L::text, count(*)) FROM ONLY %s', ${TABLE_NAME}, c.oid::regclass)
FROM ${USER_RELATIONS} AND c.relkind = 'r'
\gexec
SQL`

/**
 * Shell script that shuts down the temporary PostgreSQL server and flushes its files to disk. If $1 is `off`, it first
 * disables the superuser's login.
 */
export const STOP_SERVER = `${SCRATCH}
[ "$1" != off ] || sql -c 'ALTER ROLE CURRENT_USER NOLOGIN' || exit
kill -INT "$(head -n 1 "$PGDATA/postmaster.pid")" || exit
until [ -s "$PGHOST/status" ]; do sleep 0.1; done
[ "$(cat "$PGHOST/status")" = 0 ] || fail "the server did not shut down cleanly: $(tail -n 2 "$PGHOST/log")"
rm -f "$PGDATA/postmaster.opts"
initdb --sync-only >/dev/null`

/**
 * Shell script that replaces initdb's default configuration files with those from the backup.
 * $1: data directory, stdin: the archive from `PACK_CONFIGURATION`
 */
export const UNPACK_CONFIGURATION = `
cd "$1" && rm -f postgresql.conf pg_hba.conf pg_ident.conf && tar -xf -`

/**
 * Shell script that stops the temporary PostgreSQL server if it is still running.
 * $1: data directory, $2: private folder for the socket
 */
export const CLEAN_UP = `
if [ -e "$2/log" ] && [ ! -e "$2/status" ] && kill -QUIT "$(head -n 1 "$1/postmaster.pid")"; then
  for _ in $(seq 300); do
    [ ! -e "$2/status" ] || break
    sleep 0.1
  done
fi
rm -rf "$2"`
