# Defines "hold [PREFIX...]", which keeps the current directory open until the input ends, if possible through a private
# mount. See keep_open for PREFIX.
#
# Arguments: none
# Variables: MOUNT_PRIVATELY, NEW_NAMESPACE
# Needs: no-follow.sh, keep-open.sh
# Output: the function prints that of keep_open. Without a mount, its note is " plain REASON".
# Runs: on the host of a service, as its login, which is often root

exec 6<&0 7>&1

hold() {
  mapping=
  is_root || mapping=--map-root-user
  # shellcheck disable=SC2086 # It is a command with options.
  reason=$($NEW_NAMESPACE ${mapping:+"$mapping"} sh -c "$MOUNT_PRIVATELY" sh "$@" 2>&1 >&7 7>&-) && return
  keep_open " plain $reason" "$@" 7>&-
}
