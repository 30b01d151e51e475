# Functions that pause or stop programs, and resume them.
#
# Arguments: of each function, container IDs or the name of a systemd unit
# Variables: CONSISTENCY, KIND
# Output: that of docker or systemctl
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

# Resumes programs whose stop may still be in progress. Docker finishes a stop after its client has ended. Until then,
# the container counts as running, and `docker start` succeeds without effect.
finish_and_resume() {
  [ "$CONSISTENCY" != stop ] || interrupt "$@" || :
  resume "$@"
}
