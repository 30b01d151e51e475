# Runs a command for which every access to some folders and files fails. An empty folder would not do, because Compose
# skips an optional file that is missing.
#
# Arguments: the paths, outer ones first, then "--" and the command
# Environment: DOCKER_CERT_PATH, DOCKER_CONFIG, DOCKER_HOST, TMPDIR
# Output: that of the command. The exit code is 125 if a path cannot be hidden.
# Runs: on the host of a service, as root of a new mount namespace

IFS='
'
set -f
settings=${DOCKER_CONFIG:-$HOME/.docker}
socket=${DOCKER_HOST-}
needed=$(
  IFS=:
  # shellcheck disable=SC2086 # Each folder of PATH is an argument.
  readlink -m -- $PATH "$HOME" "${TMPDIR:-/tmp}" "${socket#unix://}" "${DOCKER_CERT_PATH-}" "$settings/config.json" \
    "$settings/contexts" "$settings/cli-plugins/docker-compose" "$(command -v docker)" "$(command -v docker-compose)"
)

is_needed() {
  case $1/ in
    // | /etc/* | /usr/* | /bin/* | /sbin/* | /lib/* | /lib64/* | /var/) return 0 ;;
  esac
  for place in $needed; do
    case $place/ in
      "$1"/*) return 0 ;;
    esac
  done
  return 1
}

# /proc/self is the folder of the mount program. Once that has ended, each access fails with "no such process".
hide() {
  mount --no-mtab --no-canonicalize --bind "$2" "$1" || exit 125
}

while [ "$1" != -- ]; do
  if path=$(readlink -e -- "$1") && ! is_needed "$path"; then
    if [ -d "$path" ]; then
      hide "$path" /proc/self
    elif [ -f "$path" ]; then
      hide "$path" /proc/self/status
    fi
  fi
  shift
done
shift
exec "$@"
