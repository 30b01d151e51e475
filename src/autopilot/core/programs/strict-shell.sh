# Runs a user's command, and stops at the first failure, even inside a pipe: "pg_dump db | gzip" must fail if pg_dump
# does.
#
# Arguments: code that only bash runs before the command, the command, and the command's own arguments
# Output: that of the command
# Runs: on a service's host

bash_prelude=$1
line=$2
shift 2

if command -v bash >/dev/null; then
  exec bash -e -E -o pipefail -c "$bash_prelude$line" sh "$@"
fi

# shellcheck disable=SC3040 # This asks whether sh has the option.
if (set -o pipefail) 2>/dev/null; then
  exec sh -e -o pipefail -c "$line" sh "$@"
fi

case $line in
  # A single bar is a pipe, whose failure this shell would miss.
  *[!\|]\|[!\|]*)
    echo 'a pipe needs bash, which is not installed' >&2
    exit 1
    ;;
esac
exec sh -e -c "$line" sh "$@"
