# Keeps a view for later programs. It ends with its input, or when no line has arrived for IDLE_SECONDS, as after a cut
# connection.
#
# Arguments: none
# Variables: IDLE_SECONDS
# Environment: VIEW_HOST_STATE
# Needs: view-state.sh
# Output: three records, each ending with NUL: the ID and the start time of this process, and the state of the mounts
# Runs: on the host of a service, as root of the view that enter-view.sh has made

# shellcheck disable=SC2154 # read_start_time sets "start_time".

set -e
cd /
nsenter --mount=/proc/$$/ns/mnt true
read_start_time $$
printf '%s\0' $$ "$start_time" "$VIEW_HOST_STATE
$(cksum /proc/$$/mountinfo)"

while timeout --foreground "$IDLE_SECONDS" sh -c 'read -r _' >/dev/null 2>&1; do :; done
