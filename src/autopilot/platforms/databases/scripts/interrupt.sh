# Pauses or stops programs, and resumes them when a line arrives or the input ends. That way, they resume even if the
# autopilot is killed or the connection breaks. If LIMIT_SECONDS is not empty, they resume after that time at the latest.
#
# Arguments: container IDs, or the name of a systemd unit
# Variables: CONSISTENCY, KIND, LIMIT_SECONDS
# Output: "interrupted", and then "held" if the line has arrived in time
# Runs: on the host of a service, as its login, which is often root

interrupt() {
  case "$CONSISTENCY $KIND" in
    'pause containers') docker pause "$@" ;;
    'pause unit') systemctl kill --signal=STOP -- "$@" ;;
    # Docker's default of 10 seconds is too short for a database to shut down cleanly.
    'stop containers') docker stop -t 120 "$@" ;;
    'stop unit') systemctl stop -- "$@" ;;
  esac
}

resume() {
  case "$CONSISTENCY $KIND" in
    'pause containers') docker unpause "$@" ;;
    'pause unit') systemctl kill --signal=CONT -- "$@" ;;
    'stop containers') docker start "$@" ;;
    'stop unit') systemctl start -- "$@" ;;
  esac
}

wait_for_line() {
  if [ -z "$LIMIT_SECONDS" ]; then
    read -r _
  else
    timeout -s KILL "$LIMIT_SECONDS" sh -c 'read -r line'
  fi
}

trap '' HUP INT TERM PIPE

# A unit that is not running is left alone, so that it is not started after the backup.
if [ "$KIND" = unit ] && ! systemctl is-active --quiet -- "$@"; then
  echo interrupted
  read -r _
  echo held
  exit
fi

if ! interrupt "$@" >/dev/null; then
  resume "$@" >/dev/null 2>&1
  exit 1
fi
echo interrupted
wait_for_line && echo held
resume "$@" >/dev/null
