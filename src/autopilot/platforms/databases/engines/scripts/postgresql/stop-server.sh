# Shuts down the temporary server, and flushes its files to disk.
#
# Arguments: those of scratch.sh, and then "off" if the superuser must not be able to log in
# Needs: tools.sh, scratch.sh (PGDATA, PGHOST)
# Output: none
# Runs: in a scratch container, or on a host as an account other than root

superuser_login=$1

if [ "$superuser_login" = off ]; then
  sql -c 'ALTER ROLE CURRENT_USER NOLOGIN' || exit
fi

kill -INT "$(head -n 1 "$PGDATA/postmaster.pid")" || exit
until [ -s "$PGHOST/status" ]; do
  sleep 0.1
done
[ "$(cat "$PGHOST/status")" = 0 ] || fail "the server did not shut down cleanly: $(tail -n 2 "$PGHOST/log")"
rm -f "$PGDATA/postmaster.opts"
initdb --sync-only >/dev/null
