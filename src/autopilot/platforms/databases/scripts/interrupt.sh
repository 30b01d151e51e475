# Pauses or stops programs, and resumes them when a line arrives or the input ends. That way, they resume even if the
# autopilot is killed or the connection breaks. If LIMIT_SECONDS is not empty, they resume after that time at the latest.
#
# Arguments: container IDs, or the name of a systemd unit
# Variables: CONSISTENCY, KIND, LIMIT_SECONDS
# Output: "interrupted", and then "held" if the line has arrived in time
# Runs: on the host of a service, as its login, which is often root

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
  finish_and_resume "$@" >/dev/null 2>&1
  exit 1
fi
echo interrupted
wait_for_line && echo held
resume "$@" >/dev/null
