# Searches folders for databases. To save time, it looks for an SQLite header only in files with a plausible size or
# extension.
#
# Arguments: $0 is a file name that always counts as an SQLite database. The others are the first arguments of find,
#   and end with a test for the files that mark a data directory.
# Variables: PRINT_SQLITE
# Needs: the function "classify DIRECTORY", which detect.ts generates from the engines
# Output: "ENGINE PATH" for each database, ending with NUL
# Runs: on the host of a service or on the autopilot's machine, as its login, which is often root

sqlite_name=$0
export LC_ALL=C

has_tools() {
  [ "$(find / -maxdepth 0 -printf ok | tr o O | sed s/k/K/ | timeout 600 awk 1)" = OK ]
}

# Prints a line for each candidate: "marker", "named" or its size, and its path. A line break in a path becomes \001.
list_candidates() {
  find "$@" -printf 'marker %h\0' \
    -o -type f -name "$sqlite_name" -printf 'named %p\0' \
    -o -type f -size +0 -printf '%s %p\0' 2>/dev/null |
    tr '\0\n' '\n\001' |
    awk '$1 !~ /^[0-9]/ || $1 % 512 == 0 || /\.(db|sqlite3?)$/'
}

# select_paths PATTERN: prints the paths of the candidates whose first word matches.
select_paths() {
  printf '%s\n' "$found" | sed -n "s/^$1 //p" | sort -u
}

if ! has_tools 2>/dev/null; then
  echo 'GNU find, timeout, awk, sed or tr is missing' >&2
  exit 1
fi

found=$(list_candidates "$@")
[ -n "$found" ] || exit 0

select_paths marker | while IFS= read -r line; do
  classify "$(printf %s "$line" | tr '\001' '\n')"
done
select_paths named | sed 's/^/sqlite /' | tr '\n\001' '\0\n'
select_paths '[0-9][0-9]*' | tr '\n\001' '\0\n' | xargs -0r -n 32 sh -c "$PRINT_SQLITE" sh
