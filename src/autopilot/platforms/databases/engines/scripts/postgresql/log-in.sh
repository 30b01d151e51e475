# The start of every script that logs in to PostgreSQL. It finds a login that works, exports it, and defines "query".
#
# Arguments: data directory, server, port, user, database. Each may be empty. It consumes these five.
# Input: the password
# Needs: tools.sh
# Output: none
# Runs: in a database's container or on its host, as the server's account or as root

data=$1 server=$2 port=$3 declared_user=$4 declared_database=$5
shift 5
declared_password=$(cat)
export PGCONNECT_TIMEOUT=20 PGAPPNAME=homelab

# query SQL
query() {
  psql -XwqAt -v VERBOSITY=terse -c "SET search_path = pg_catalog; $1"
}

# setting NAME...: prints the first of these variables that is set, either directly or as a Docker secret.
setting() {
  value='' file=''
  for name; do
    eval "value=\$$name file=\$${name}_FILE"
    if [ -z "$value" ] && [ -r "$file" ]; then
      value=$(cat "$file")
    fi
    if [ -n "$value" ]; then
      printf %s "$value"
      return
    fi
  done
}

# Only a superuser may read the lock file, and only the server of this data directory has the same one.
check_login() {
  if [ -z "$data" ]; then
    query 'SELECT 1'
    return
  fi
  lock=$(query "SELECT pg_read_file('postmaster.pid')") || return
  [ "$lock" = "$(cat "$data/postmaster.pid")" ] || fail "the server on port $PGPORT uses another data directory"
}

# try_login USER PASSWORD
try_login() {
  [ -n "$1" ] || return
  export PGUSER="$1" PGPASSWORD="$2"
  for host in "$socket" "$server"; do
    [ -n "$host" ] || continue
    for database in "$declared_database" postgres template1; do
      [ -n "$database" ] || continue
      export PGHOST="$host" PGDATABASE="$database"
      output=$(check_login 2>&1) && return
      [ -n "$refusal" ] || refusal="cannot log in as $PGUSER: $output"
    done
  done
  return 1
}

socket='' refusal=''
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
  case $server in
    '*' | 0.0.0.0) server=127.0.0.1 ;;
    ::) server=::1 ;;
  esac
else
  find_programs '' pg_dump pg_dumpall psql
fi
export PGPORT="$port"

password=${declared_password:-$(setting POSTGRES_PASSWORD POSTGRESQL_PASSWORD PGPASSWORD)}
# Bitnami's and Red Hat's images have a separate password for the superuser.
admin_password=$declared_password
if [ -z "$admin_password" ]; then
  admin_password=$(setting POSTGRESQL_POSTGRES_PASSWORD POSTGRES_POSTGRES_PASSWORD POSTGRESQL_ADMIN_PASSWORD)
fi

if [ -n "$declared_user" ]; then
  try_login "$declared_user" "$password"
else
  try_login "$(setting POSTGRES_USER PGUSER)" "$password" ||
    try_login postgres "${admin_password:-$password}" ||
    try_login "$(setting POSTGRESQL_USERNAME POSTGRESQL_USER)" "$password" ||
    try_login "$(id -un 2>/dev/null | grep -vx postgres)" "$password"
fi || fail "$(printf %s "$refusal" | head -n 1)"

# A random key would make every dump differ from the previous one.
restrict=
# shellcheck disable=SC2034 # The scripts that dump pass it on.
if pg_dump --help | grep -q -e --restrict-key; then
  restrict=--restrict-key=homelab
fi
