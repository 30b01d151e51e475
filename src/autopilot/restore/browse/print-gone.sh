# Finds the paths that are gone. Below a folder that the login cannot enter, none is.
#
# Arguments: absolute paths
# Output: each such path, ending with NUL
# Runs: on the host of a service, as its login, which is often root

for path; do
  if [ -e "$path" ] || [ -L "$path" ]; then
    continue
  fi

  parent=$path
  while [ -n "$parent" ] && [ ! -e "$parent" ]; do
    parent=${parent%/*}
  done
  [ ! -x "${parent:-/}" ] || printf '%s\0' "$path"
done
