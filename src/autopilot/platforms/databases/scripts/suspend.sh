# Functions that pause or stop programs, and resume them.
#
# Arguments: of each function, container IDs or the name of a systemd unit. For a stop, see stop-start.sh.
# Needs: stop-start.sh
# Variables: CONSISTENCY, KIND
# Output: that of docker or systemctl
# Runs: on the host of a service, as its login, which is often root

interrupt() {
  case "$CONSISTENCY $KIND" in
    'pause containers') docker pause "$@" ;;
    'pause unit') systemctl kill --signal=STOP -- "$@" ;;
    'stop containers') stop_containers "$@" ;;
    'stop unit') systemctl stop -- "$@" ;;
  esac
}

resume() {
  case "$CONSISTENCY $KIND" in
    'pause containers') docker unpause "$@" ;;
    'pause unit') systemctl kill --signal=CONT -- "$@" ;;
    'stop containers') start_containers "$@" ;;
    'stop unit') systemctl start -- "$@" ;;
  esac
}

# Resumes programs whose stop may still be in progress. Docker finishes a stop after its client has ended. Until then,
# the container counts as running, and `docker start` succeeds without effect.
finish_and_resume() {
  [ "$CONSISTENCY" != stop ] || interrupt "$@" || :
  resume "$@"
}
