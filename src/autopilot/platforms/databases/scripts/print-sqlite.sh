# Finds the files that have an SQLite header.
#
# Arguments: files
# Variables: OPEN_TIMEOUT_SECONDS, SQLITE_HEADER
# Output: "sqlite PATH" for each, ending with NUL
# Runs: on the host of a service or on the autopilot's machine, as its login, which is often root

# A file that becomes a FIFO would block head forever. After a timeout, it counts as a database, so none is missed.
read_headers() {
  timeout "$OPEN_TIMEOUT_SECONDS" head -q -c 15 -- "$@" 2>/dev/null
  [ $? != 124 ] || echo "$SQLITE_HEADER"
}

has_header() {
  case $(read_headers "$@" | tr -d '\0') in
    *"$SQLITE_HEADER"*) return 0 ;;
    *) return 1 ;;
  esac
}

# Most batches have none, so all are read at once first. "head -v" would name them, but newer versions quote the names.
has_header "$@" || exit 0
for file; do
  if has_header "$file"; then
    printf 'sqlite %s\0' "$file"
  fi
done
