# Starts a program in a view as it would start outside.
#
# Arguments: $0 is the working directory, or empty. The others are the command.
# Output: that of the command. If it is not installed, the exit code is 127, and the only error is "NAME: not found".
# Runs: on the host of a service, as root

exec 9<&-
cd -- "${0:-/}" || exit

if ! command -v -- "$1" >/dev/null; then
  printf '%s: not found\n' "$1" >&2
  exit 127
fi
exec "$@"
