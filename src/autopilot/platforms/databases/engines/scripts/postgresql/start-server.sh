# Creates a data directory, and starts a server on it that has no network.
#
# Arguments: those of scratch.sh, the libraries to preload, the database of pg_cron, words of the form SETTING=VALUE,
#   and then options of initdb
# Needs: tools.sh, scratch.sh (PGHOST, PGUSER)
# Output: none
# Runs: in a scratch container, or on a host as an account other than root

libraries=$1 cron_database=$2 settings=$3
shift 3

mkdir -m 700 "$PGHOST" || exit
initdb --no-sync --auth=reject --username="$PGUSER" "$@" >/dev/null || exit

# A locale or time zone that this machine lacks must not stop a restore that may not even need it.
set --
for setting in $settings; do
  if postgres -C port -c "$setting" >/dev/null 2>&1; then
    set -- "$@" -c "$setting"
  fi
done

echo 'local all all trust' >"$PGHOST/hba.conf"
(
  postgres "$@" -k "$PGHOST" -c listen_addresses= -c hba_file="$PGHOST/hba.conf" -c logging_collector=off \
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
fail "the server did not start: $(tail -n 2 "$PGHOST/log")"
