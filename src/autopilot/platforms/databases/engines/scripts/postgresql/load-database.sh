# Loads the dump of one database into the temporary server.
#
# Arguments: those of scratch.sh, and then the database
# Input: the dump
# Variables: PREPARE_DUMP
# Needs: tools.sh, scratch.sh (PGHOST)
# Output: a line for each constraint that the rows violate
# Runs: in a scratch container, or on a host as an account other than root

database=$1

# The dump creates its database, so that the owner, locale and settings also return for those that initdb has created.
if [ "$database" = postgres ] || [ "$database" = template1 ]; then
  [ "$database" = postgres ] || export PGDATABASE=postgres
  sql -o /dev/null -c "ALTER DATABASE $database IS_TEMPLATE false" \
    -c "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '$database'" \
    -c "DROP DATABASE $database" </dev/null || exit
fi

if ! (load sed -E "$PREPARE_DUMP") 2>"$PGHOST/errors"; then
  fail "$(grep -v 'WARNING:' "$PGHOST/errors")"
fi
sed -n 's/^.*WARNING:  homelab: //p' "$PGHOST/errors"
