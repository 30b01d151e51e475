# Functions that stop and start containers. Each goes on after a failure, and fails at its end.
#
# Arguments: of each function, groups of container IDs in the order of their start. A group has spaces between its IDs.
# Variables: PAUSED_IDS, STOP_SECONDS
# Output: that of docker
# Runs: on the host of a service, as its login, which is often root

# shellcheck disable=SC2086 # Each ID is an argument.

# Stops the last group first. If STOP_SECONDS is empty, each container has its own timeout.
stop_containers() {
  [ $# -gt 0 ] || return 0
  (shift && stop_containers "$@")
  later=$?
  docker stop ${STOP_SECONDS:+-t "$STOP_SECONDS"} $1 && return "$later"
}

# Afterwards, pauses the containers of PAUSED_IDS again.
start_containers() {
  failed=0
  for group; do
    docker start $group || failed=1
  done
  [ -z "$PAUSED_IDS" ] || docker pause $PAUSED_IDS || failed=1
  return "$failed"
}
