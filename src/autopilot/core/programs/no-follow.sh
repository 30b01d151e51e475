# Functions for changing files that an application can write to. A compromised container can turn any file or folder
# in its mounts into a link, at any moment. So each function opens its target, checks what it has opened, and works on
# that. All paths are absolute, and were resolved earlier: a link in one is an attack.
#
# After "enter", these commands are safe on ./NAME, because they follow no link there: mkdir, rmdir, ln -T, chown -h
# and touch -h. Everything else needs "with_open", or a mount of private-mount.ts for moves and whole trees.
#
# Most functions leave their arguments unnamed, because a variable would overwrite that of the calling script.
#
# Arguments: see each function
# Environment: DROPPED_ROOT
# Output: none
# Runs: on the host of a service, as its login, which is often root

# try_enter DIRECTORY: changes into a directory. Returns 1 if its path has a link.
try_enter() {
  cd -P -- "$1" || return 1
  # Bash computes PWD before it changes the directory, so ask the kernel.
  if [ -d /proc/self/cwd ]; then
    cd -P /proc/self/cwd || return 1
  fi
  [ "$PWD" != "$1" ] || return 0
  printf '%s is behind a symbolic link\n' "$1" >&2
  return 1
}

# enter DIRECTORY: like try_enter, but exits.
enter() {
  try_enter "$1" || exit 1
}

# make_folder DIRECTORY [MKDIR OPTION...]: creates its last name in the current directory. Under sudo, a new folder
# inside one of the user's belongs to that user.
make_folder() {
  new_folder=./${1##*/}
  shift
  mkdir "$@" "$new_folder" || return
  if [ -n "${SUDO_UID-}" ] && [ "$(stat -c %u .)" = "$SUDO_UID" ]; then
    chown -h --reference=. "$new_folder"
  fi
}

# make_and_enter DIRECTORY [MKDIR OPTION...]: replaces mkdir -p, which follows links.
make_and_enter() {
  if [ ! -d "$1" ]; then
    parent=${1%/*}
    make_and_enter "${parent:-/}"
    make_folder "$@" || [ -d "$1" ] || exit 1
  fi
  enter "$1"
}

# with_open ./NAME COMMAND...: opens a regular file or a directory, and runs the command with a path to it as its last
# argument. It fails for anything else.
with_open() (
  name=$1
  path=${PWD%/}/${name#./}
  shift
  if [ -d "$name" ]; then
    enter "$path"
    exec "$@" .
  fi
  if [ -f "$name" ] && [ ! -L "$name" ]; then
    # A shell cannot open a file without blocking, so a FIFO that takes the file's place costs 20 seconds.
    # shellcheck disable=SC2016 # The inner shell expands these.
    timeout --foreground 20 sh -ec '
      exec 5<"$1"
      [ -f /proc/self/fd/5 ]
      [ "$(readlink -n /proc/self/fd/5 && echo .)" = "$2." ]
      shift 2
      exec "$@" /proc/self/fd/5
    ' sh "$name" "$path" "$@" && exit
  fi
  printf '%s was replaced, or cannot be changed\n' "$path" >&2
  exit 1
)

is_root() {
  [ "${own_uid:=$(id -u)}" = 0 ]
}

# Succeeds if a followed link could reach more than the files of the login. An application chooses the user to whom root
# has dropped its rights, so that user's other files need the same protection as root's.
is_privileged() {
  is_root || [ -n "${DROPPED_ROOT-}" ]
}

# can_open ./NAME
can_open() {
  [ -r "$1" ] && { [ ! -d "$1" ] || [ -x "$1" ]; }
}

# set_mode ./NAME MODE: replaces chmod. A user other than root cannot open a file whose mode locks them out.
set_mode() {
  if is_privileged || can_open "$1" || [ -L "$1" ]; then
    with_open "$1" chmod "$2"
  else
    chmod "$2" "$1"
  fi
}

# create_file ./NAME: replaces touch. It fails if anything has that name.
create_file() {
  dd if=/dev/null of="$1" conv=excl status=none
}

# remove ./NAME...: deletes trees. rm follows no links. Only a user other than root must unlock folders first.
remove() {
  if ! is_privileged; then
    find "$@" -type d '!' -perm -700 -exec chmod u+rwx {} ';' 2>/dev/null || :
  elif ! is_root; then
    # shellcheck disable=SC2016 # The inner shell expands these.
    find "$@" -type d '!' -perm -700 -exec sh -c '
      cd -P "$1" && cd -P /proc/self/cwd && [ "$PWD" = "$0${1#.}" ] && chmod u+rwx .
    ' "${PWD%/}" {} ';' 2>/dev/null || :
  fi
  rm -rf -- "$@"
}
