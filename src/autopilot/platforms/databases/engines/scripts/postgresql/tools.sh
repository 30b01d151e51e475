# The start of every PostgreSQL script. They must all work without pg_ctl, which some images lack.
#
# Arguments: see each function
# Output: none
# Runs: in a database's container or on its host, as the server's account or as root

# shellcheck disable=SC2164 # Every account can enter the root folder.
cd /
unset PGSERVICE PGHOSTADDR PGOPTIONS PGCLIENTENCODING

# fail MESSAGE
fail() {
  printf '%s\n' "$*" >&2
  exit 1
}

# major PROGRAM: prints a program's major version.
major() {
  "$1" --version | sed -E 's/^[^0-9]*(9\.[0-9]|[0-9]+).*/\1/'
}

# find_programs VERSION PROGRAM...: adds the programs to PATH. It prefers the newest if VERSION is empty.
find_programs() {
  wanted=$1 first=$2
  shift
  # The version comes from a file of the service, and becomes part of a program's path.
  case $wanted in
    *[!0-9.]*) fail 'PG_VERSION has no version number' ;;
  esac

  PATH=$PATH:/opt/bitnami/postgresql/bin:/usr/local/pgsql/bin
  pattern=$wanted
  [ -n "$pattern" ] || pattern='[1-9][0-9]'
  # shellcheck disable=SC2231 # The pattern must match folders.
  for folder in /usr/lib/postgresql/$pattern/bin /usr/pgsql-$pattern/bin /usr/libexec/postgresql$pattern; do
    if [ -x "$folder/$first" ]; then
      PATH=$folder:$PATH
    fi
  done

  for program; do
    if ! command -v "$program" >/dev/null; then
      printf 'program %s not found\n' "$program" >&2
      exit 69 # EX_UNAVAILABLE
    fi
  done
  if [ -n "$wanted" ] && [ "$(major "$first")" != "$wanted" ]; then
    fail "$first has version $(major "$first"), but the data needs version $wanted"
  fi
}
