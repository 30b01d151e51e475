# Scans the files to back up for symbolic links, homelab's own secrets and backup destinations.
#
# Arguments: a path pattern for signing keys (as $0), the number of secrets, the secrets, and the arguments of find.
#   A secret is a pattern that starts with *, or a path. A path also finds its hard links and bind mounts.
# Variables: DESTINATION_MARKER
# Output: records that end with NUL: the target of each link, "secret PATH" and "marker PATH"
# Runs: on the host of a service, as its login, which is often root

count=$1
shift
set -- "$@" '(' -type f -path "$0"
while [ "$count" -gt 0 ]; do
  case $1 in
    \**) set -- "$@" -o -path "$1" ;;
    *) if real=$(readlink -e -- "$1"); then set -- "$@" -o -samefile "$real"; fi ;;
  esac
  shift
  count=$((count - 1))
done

find "$@" ')' -prune -exec printf 'secret %s\0' {} + \
  -o -name "$DESTINATION_MARKER" -type f -exec printf 'marker %s\0' {} + \
  -o -type l -exec readlink -ez -- {} + 2>/dev/null | sort -zu
