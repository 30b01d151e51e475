# Finds the mounts in which a container sees another folder than its host. It skips what this login cannot see.
#
# Arguments: the container's ID, and then pairs of a mount's source and destination
# Environment: VIEW_HOST_PID
# Output: five records for each such mount, each ending with NUL: the real source, the destination, the container's
#   folder in /proc, and the mount tables of the host and of the container
# Runs: on the host of a service, as its login, which is often root

id=$1
shift

process=/proc/$(docker container inspect --format '{{.State.Pid}}' "$id")
# In another PID namespace, that number belongs to another process.
grep -qsF "$id" "$process/cgroup" "$process/mountinfo" || exit 0

while [ $# -gt 0 ]; do
  source=$1 destination=$2
  shift 2
  # No link works in a view, not even the owner's.
  source=$(readlink -m -- "$source")
  # The dot triggers an automount.
  [ -d "$source/." ] || continue
  [ -d "$process/root$destination" ] || continue
  [ ! "$source" -ef "$process/root$destination" ] || continue
  host_mounts=$(cat "/proc/${VIEW_HOST_PID:-self}/mountinfo")
  printf '%s\0' "$source" "$destination" "$process" "$host_mounts" "$(cat "$process/mountinfo")"
done
