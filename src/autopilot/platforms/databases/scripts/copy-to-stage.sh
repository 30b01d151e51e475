# Copies files and directories to the staging folder. Each copy is new, because cp would write through the links in an
# existing one.
#
# Arguments: the staging folder, and then the paths
# Variables: DISPLACED_FOLDER
# Needs: no-follow.sh
# Output: each path that exists, ending with NUL
# Runs: on the host of a service, as its login, which is often root

set -e
cd -P -- "$1"
stage=$PWD
shift

for path; do
  [ -e "$path" ] || continue
  copy=./${path##*/}
  make_and_enter "$stage${path%/*}"
  remove "$copy"
  cp -a --reflink=auto -T -- "$path" "$copy"
  if try_enter "$stage$path" 2>/dev/null; then
    remove "./$DISPLACED_FOLDER"
  fi
  printf '%s\0' "$path"
done
