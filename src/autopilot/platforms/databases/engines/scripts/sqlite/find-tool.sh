# Defines "find_tool host" and "find_tool container". Even as a reader, SQLite creates, truncates and chowns the -wal
# and -shm files, by their absolute paths. The application can redirect those, so on a host, root confines SQLite to
# the folder that it has entered.
#
# Arguments: none
# Output: none. The function sets "confines", "unshare", and "tool": "library", "program" or nothing.
# Runs: on the host of a service as its login, or in a scratch container as root

# shellcheck disable=SC2034 # The scripts that follow read these variables.
find_tool() {
  place=$1 confines='' tool=''
  if [ "$place" = host ] && [ "$(id -u)" = 0 ]; then
    confines=yes
  fi
  unshare=${confines:+unshare --mount}

  if python3 -I -c 'import sqlite3; sqlite3.Connection.backup' 2>/dev/null; then
    tool=library
  elif $unshare sqlite3 ${confines:+-nofollow} -version >/dev/null 2>&1; then
    tool=program
  fi
}
