# Finds the paths that are gone. Below a folder that the login cannot enter, none is.
#
# Arguments: absolute paths
# Output: for each path, 1 if it is gone, and otherwise 0
# Runs: on the host of a service, as its login, which is often root

for path; do
  if [ -e "$path" ] || [ -L "$path" ]; then
    printf 0
    continue
  fi

  parent=$path
  while [ -n "$parent" ] && [ ! -e "$parent" ]; do
    parent=${parent%/*}
  done
  if [ -x "${parent:-/}" ]; then printf 1; else printf 0; fi
done
