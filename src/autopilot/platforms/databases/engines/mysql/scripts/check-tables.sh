# Starts the temporary server again after a dump was loaded, and checks and counts every table.
#
# Arguments: those of private-server.sh, a word if the system tables come from an older MariaDB
# Variables: LIST_CHECKS
# Needs: tools.sh, private-server.sh
# Output: the results of CHECK TABLE, and the row counts
# Runs: in a scratch container, or on a host as an account other than root

# shellcheck disable=SC2154 # private-server.sh sets "private".
needs_upgrade=$3

start --skip-grant-tables || server_failed check-failed 'the server did not start with the loaded data'
printf '%s\n' "$LIST_CHECKS" | sql >"$private/checks" || exit
if ! sql <"$private/checks" 2>"$private/errors"; then
  fail check-failed "cannot read a table: $(grep '^ERROR' "$private/errors")"
fi

if [ -n "$needs_upgrade" ]; then
  upgrader=$(find_program mariadb-upgrade mysql_upgrade) || exit
  "$upgrader" --no-defaults --socket="$private/socket" --force --upgrade-system-tables >"$private/log" 2>&1 ||
    server_failed task-failed 'cannot upgrade the system tables'
fi
stop
