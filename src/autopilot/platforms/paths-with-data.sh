# Finds the paths that contain data. For a login other than root, an unreadable path is assumed to contain some.
#
# Arguments: paths
# Output: each such path, ending with NUL
# Runs: on the host of a service, as its login, which is often root

has_data() {
  if [ ! -r "$path" ]; then
    [ "$(id -u)" != 0 ]
  elif [ -d "$path" ]; then
    # shellcheck disable=SC2012 # It only matters whether there is a name.
    [ -n "$(ls -A -- "$path" | head -n 1)" ]
  else
    [ -f "$path" ]
  fi
}

for path; do
  if has_data; then
    printf '%s\0' "$path"
  fi
done
