# Finds out whether the login can make a view, and which folders must keep their links.
#
# Arguments: none
# Variables: CONFINE, NEW_NAMESPACE, TEMPORARY
# Output: nothing unless it runs as root. Otherwise these records, each ending with NUL: "able" or "unable", the table
#   of mounts, and the places that programs are started from or read their settings from.
# Runs: on the host of a service, as its login, which is often root

[ "$(id -u)" = 0 ] || exit 0

# The trial must not use a folder of a container, which could make it fail on purpose.
# shellcheck disable=SC2086 # It is a command with options.
if $NEW_NAMESPACE sh -c "$CONFINE" sh "$(readlink -m "$TEMPORARY")" -- true 2>/dev/null; then
  printf 'able\0'
else
  printf 'unable\0'
fi

cat /proc/self/mounts
printf '\0'

IFS=:
for place in /etc/alternatives /usr/lib/*-linux-* /usr/lib64 /var/run "${HOME-}" $PATH "$(command -v restic)"; do
  case $place in
    /*) printf '%s\0' "$place" "$(readlink -m -- "$place")" ;;
  esac
done
