# Defines "has_data PATH [-o -path SKIPPED]...", the one test of whether a path is empty. Empty folders, sockets,
# lost+found and leftovers of restores are no data, but an unreadable folder is.
#
# Arguments: none
# Variables: DISPLACED_FOLDER, LOADING_FOLDER, PERMIT
# Output: none
# Runs: on the host of a service, as its login, which is often root

has_data() {
  top=$1
  shift
  [ ! -f "$top" ] || return 0
  [ -d "$top" ] || return 1

  set -- -name lost+found -o -name "$DISPLACED_FOLDER" -o -name "$LOADING_FOLDER-*" -o -name "*$PERMIT" "$@"
  find "$top/" '(' "$@" ')' -prune -o ! -type d ! -type s -print 2>&1 | grep -q .
}
