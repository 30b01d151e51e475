# Defines "with_sqlite lock" and "with_sqlite copy", which work on the file that the variable "database" names.
#
# Arguments: the database, its URL-encoded name, the folder for the copy
# Variables: BY_LIBRARY, BY_PROGRAM, JOURNALS, OPEN_TIMEOUT_SECONDS
# Needs: find-tool.sh
# Output: none
# Runs: on the host of a service as its login, or in a scratch container as root

# shellcheck disable=SC2154 # find_tool sets "confines", "tool" and "unshare".
database=$1 name=$2 work=$3

# A FIFO can appear at any moment, so the tool is killed if it does not begin to copy in time. Once it does, it has
# opened all files.
kill_if_stuck() {
  pid=$1 seconds=0
  while [ "$seconds" -lt "$OPEN_TIMEOUT_SECONDS" ]; do
    sleep 1 || return
    kill -0 "$pid" || return
    seconds=$((seconds + 1))
  done
  if [ "$action" = lock ] || [ ! -s "$work/copy" ]; then
    kill -KILL "$pid"
  fi
}

with_sqlite() {
  action=$1
  for suffix in '' -shm $JOURNALS; do
    [ ! -e "$database$suffix" ] || [ -f "$database$suffix" ] || return
  done

  set -- "$name" "$work" "$action" "$confines"
  case $tool in
    library) python3 -I -X utf8 -c "$BY_LIBRARY" "$@" & ;;
    program) $unshare sh -c "$BY_PROGRAM" sh "$@" & ;;
    *) return 1 ;;
  esac
  reader=$!
  kill_if_stuck "$reader" >/dev/null 2>&1 &
  watchdog=$!

  wait "$reader"
  status=$?
  kill "$watchdog" 2>/dev/null
  return "$status"
}
