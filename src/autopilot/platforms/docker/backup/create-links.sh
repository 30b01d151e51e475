# Creates the missing links through which containers reach restored paths.
#
# Arguments: for each link, its path, that path as it was resolved before the restore, and its target
# Needs: no-follow.sh
# Output: the path and the target of each link that points elsewhere, each ending with NUL
# Runs: on the host of a service, as its login, which is often root

while [ $# -gt 0 ]; do
  path=$1 location=$2 target=$3
  shift 3
  [ -e "$target" ] || continue
  # No link works in a view, not even one of the owner on the way.
  name=$(readlink -m -- "$(dirname -- "$path")")/${path##*/}
  if [ ! -e "$name" ] && [ ! -L "$name" ]; then
    make_and_enter "$(dirname -- "$location")"
    ln -sT -- "$target" "./${location##*/}" || exit
  elif [ "$(readlink -m -- "$path")" != "$target" ]; then
    printf '%s\0' "$path" "$target"
  fi
done
