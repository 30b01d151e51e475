# Runs a command for which no link and no device works in some folders, or in the mounts below them. All paths stay the
# same.
#
# Arguments: the real paths of the folders, "--", the command
# Variables: UNPROTECTED
# Needs: forbid-links.sh
# Output: that of the command. The exit code is UNPROTECTED if a folder cannot be protected.
# Runs: on the host of a service, as root of a new mount namespace

confine() {
  count=$#
  for folder; do
    [ "$folder" != -- ] || break
    # A single file has no links in it, and each step reports a missing folder by itself.
    [ -d "$folder" ] || continue
    bind_privately --rbind "$folder" "$folder" || return
    set -- "$@" "$folder"
  done
  shift "$count"
  [ $# = 0 ] || forbid_links "$@"
}

confine "$@" || exit "$UNPROTECTED"
while [ "$1" != -- ]; do
  shift
done
shift
exec "$@"
