# Creates a data directory from a dump.
#
# Arguments: those of private-server.sh, SQL to run after the dump, which accounts the dump includes
# Input: the dump
# Needs: tools.sh, private-server.sh
# Output: none
# Runs: in a scratch container, or on a host as an account other than root

# shellcheck disable=SC2154 # private-server.sh sets "daemon", "data" and "private".
final_sql=$3 accounts=$4

case $("$daemon" --no-defaults --version) in
  *MariaDB*)
    installer=$(find_program mariadb-install-db mysql_install_db) || exit
    "$installer" --defaults-file="$private/my.cnf" --datadir="$data" --auth-root-authentication-method=normal \
      --skip-test-db --cross-bootstrap
    ;;
  *) "$daemon" --defaults-file="$private/my.cnf" --datadir="$data" --initialize-insecure ;;
esac </dev/null >"$private/log" 2>&1 || server_failed task-failed 'cannot create a data directory'
start || server_failed task-failed 'the server did not start'

# A dump without the system tables has no time zones, which the official images load when they create a data directory.
if [ "$accounts" = own ] && [ -d /usr/share/zoneinfo ]; then
  converter=$(find_program mariadb-tzinfo-to-sql mysql_tzinfo_to_sql) && "$converter" /usr/share/zoneinfo | sql mysql
fi >/dev/null 2>&1

# The dump replaces the accounts, so all runs in one session. A signal interrupts only a wait for a background job.
exec 3<&0
{
  # The dump disables only foreign key checks, but a running MariaDB also tolerates rows that violate a CHECK.
  echo '/*M!100201 SET check_constraint_checks = OFF */;'
  cat <&3
  printf '%s\n' "$final_sql"
} | sql --comments --max-allowed-packet=1G >/dev/null 2>"$private/errors" &
wait $! || fail check-failed "cannot load the dump: $(grep '^ERROR' "$private/errors" | tail -n 1)"
stop
