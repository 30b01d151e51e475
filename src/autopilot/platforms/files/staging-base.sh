# Defines "base_of PATH", which finds the folder in which a restore would stage the files of a path: its parent, if
# that is writable and on the same filesystem.
#
# Arguments: none
# Output: the function prints that folder, or nothing for a path that is missing or behind a link, ending with NUL
# Runs: on the host of a service, as its login, which is often root

is_parent_usable() {
  [ -w "$base" ] && [ "$(stat -c %d -- "$base")" = "$(stat -c %d -- "$path")" ]
}

base_of() {
  path=$1
  base=$(dirname -- "$path")
  if [ "$(readlink -e -- "$path")" != "$path" ]; then
    base=
  elif [ -d "$path" ] && ! is_parent_usable; then
    base=$path
  fi
  printf '%s\0' "$base"
}
