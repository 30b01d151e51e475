# Defines "hold", which keeps the current directory open until the input ends, if possible through a private mount.
#
# Arguments: none
# Variables: MOUNT_PRIVATELY
# Needs: no-follow.sh, keep-open.sh
# Output: the function prints that of "keep_open mounted" or "keep_open plain"
# Runs: on the host of a service, as its login, which is often root

exec 6<&0

hold() {
  is_root || set -- --map-root-user
  unshare --mount "$@" sh -c "$MOUNT_PRIVATELY" 2>/dev/null && return
  keep_open plain
}
