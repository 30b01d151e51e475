# The start of every script that uses a temporary PostgreSQL server. It defines "sql" and "load".
#
# Arguments: data directory, private folder for the socket, version or nothing, superuser. It consumes these four.
# Needs: tools.sh
# Output: none
# Runs: in a scratch container, or on a host as an account other than root

export PGDATA="$1" PGHOST="$2" PGUSER="$4" PGPORT=5432 PGDATABASE=template1
version=$3
shift 4
find_programs "$version" postgres initdb psql

# These override the settings that the dump gives to roles and databases.
export PGOPTIONS='-c default_transaction_read_only=off -c statement_timeout=0 -c role=none'

# sql PSQL_OPTION...: detailed errors would quote rows and password hashes.
sql() {
  psql -XwqAt -v ON_ERROR_STOP=1 -v VERBOSITY=terse "$@"
}

# load COMMAND...: loads its output. psql also succeeds if its input ends early, so it has to confirm the last line.
load() {
  last=$({ LC_ALL=C "$@" && printf '\n%s\n' '\echo loaded'; } | sql -o /dev/null) || exit
  [ "$last" = loaded ] || fail 'the dump was not read to its end'
}
