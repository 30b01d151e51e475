# Functions that move files from the current directory. Where a filesystem refuses a rename, mv copies by path. A
# container can cause that on XFS and Btrfs, and storage pools do it by themselves. So both folders are reached through
# one private mount, which "use_mount" must have chosen.
#
# Arguments: see each function
# Needs: no-follow.sh
# Output: none
# Runs: on the host of a service, as its login, which is often root

HERE=/proc/self/fd/3/
THERE=/proc/self/fd/4/

# An option of mv, which the script that follows may set.
move_option=

# use_mount FOLDER PATH: chooses the mount of FOLDER that withPrivateMounts holds at PATH. It stays open, so that the
# moves can finish if its holder is killed.
use_mount() {
  [ "${mount_path-}" != "$2" ] || return 0
  mount_top=${1%/} mount_path=$2
  exec 7<"$mount_path"
}

# require_current PATH: exits unless the path leads to the current directory.
require_current() {
  # shellcheck disable=SC3013 # dash and BusyBox have -ef.
  [ ! "$1" -ef . ] || return 0
  printf '%s was replaced, or is on another mount than %s\n' "$PWD" "${mount_top:-/}" >&2
  exit 1
}

# from_here_to DIRECTORY COMMAND...: runs a command that needs two directories, such as mv. It finds the current one at
# $HERE, and the other, which is created if necessary, at $THERE.
from_here_to() (
  exec 3<"/proc/self/fd/7${PWD#"$mount_top"}/."
  require_current "$HERE"
  make_and_enter "$1"
  exec 4<"/proc/self/fd/7${PWD#"$mount_top"}/."
  require_current "$THERE"
  shift
  exec "$@"
)

unlock_here() {
  [ -w . ] || chmod u+w .
}

# move TARGET ./NAME...: only root can move a read-only directory, so it is made writable. setAttributes restores its
# mode.
move() {
  target=$1
  shift
  for name; do
    [ ! -d "$name" ] || [ -L "$name" ] || [ -w "$name" ] || set_mode "$name" u+w
    shift
    set -- "$@" "$HERE${name#./}"
  done
  from_here_to "$target" mv ${move_option:+"$move_option"} -t "$THERE" -- "$@"
}

# displace TARGET ./NAME...: moves those of the names that exist.
displace() {
  target=$1
  shift
  for name; do
    shift
    if [ -e "$name" ] || [ -L "$name" ]; then
      set -- "$@" "$name"
    fi
  done
  [ $# = 0 ] || move "$target" "$@"
}
