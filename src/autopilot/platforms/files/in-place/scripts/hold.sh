# Defines "hold [PREFIX...]", which keeps the current directory open until the input ends, if possible through a private
# mount. See keep_open for PREFIX.
#
# Arguments: none
# Variables: MOUNT_PRIVATELY
# Needs: no-follow.sh, keep-open.sh
# Output: the function prints that of "keep_open mounted" or "keep_open plain"
# Runs: on the host of a service, as its login, which is often root

exec 6<&0

hold() {
  mapping=
  is_root || mapping=--map-root-user
  unshare --mount ${mapping:+"$mapping"} sh -c "$MOUNT_PRIVATELY" sh "$@" 2>/dev/null && return
  keep_open plain "$@"
}
