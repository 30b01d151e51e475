# Runs a command in the view that keep-view.sh holds. If that view is gone or outdated, the command gets a new one of its
# own, so that it never runs without, and never sees a share as empty.
#
# A view is outdated once the host's mounts have changed, a folder has appeared, or the view has lost a mount because
# its folder was replaced. A new container changes the host's mounts too.
#
# Arguments: the three records of keep-view.sh, which may be empty. Then "--automount=PATH" for each needed automount,
#   and the arguments of confine.sh.
# Variables: CONFINE, NEW_NAMESPACE
# Needs: view-state.sh
# Output: that of the command
# Runs: on the host of a service, as root

# shellcheck disable=SC2154 # The functions of view-state.sh set "start_time" and "folder_kinds".

keeper=$1 keeper_start_time=$2 kept_state=$3
shift 3

# The view's own table of mounts has more than the host's disks. See HOST_PROCESS in mountinfo.ts.
export VIEW_HOST_PID=$PPID

open_kept_view() {
  [ -n "$keeper" ] || return
  command exec 9<"/proc/$keeper/ns/mnt" || return
  read_start_time "$keeper" && [ "$start_time" = "$keeper_start_time" ]
}

is_current() {
  read_folder_kinds "$@"
  [ "$folder_kinds $(cksum /proc/self/mountinfo "/proc/$keeper/mountinfo")" = "$kept_state" ]
}

if open_kept_view 2>/dev/null; then
  if is_current "$@" 2>/dev/null; then
    while [ "$1" != -- ]; do
      shift
    done
    shift
    exec nsenter --mount=/proc/self/fd/9 -- "$@"
  fi

  # The autopilot notices that, and makes a new view for its next program.
  kill "$keeper" 2>/dev/null
fi
exec 9<&-

# No later mount reaches a protected folder. Listing an automount is enough to trigger it.
while [ "${1#--automount=}" != "$1" ]; do
  : "${1#--automount=}"/*/.
  shift
done

# This comes before the view is made, so that a change in between counts.
read_folder_kinds "$@"
VIEW_HOST_STATE="$folder_kinds $(cksum /proc/self/mountinfo)"
export VIEW_HOST_STATE
# shellcheck disable=SC2086 # It is a command with options.
exec $NEW_NAMESPACE sh -c "$CONFINE" sh "$@"
