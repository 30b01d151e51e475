# Functions that tell whether a kept view is still the right one.
#
# Arguments: see each function
# Output: none
# Runs: on the host of a service, as root

# shellcheck disable=SC2034 # The scripts that follow read these variables.

# read_start_time PID: sets "start_time", which tells a process from a later one with its ID. See proc(5).
read_start_time() {
  read -r status <"/proc/$1/stat" || return
  # shellcheck disable=SC2086 # Each field is an argument. Only the name before them may have spaces.
  set -- ${status##*) }
  start_time=${20}
}

# read_folder_kinds FOLDER... --: sets "folder_kinds" to a letter for each, which tells whether it is a directory.
read_folder_kinds() {
  folder_kinds=
  while [ "$1" != -- ]; do
    case $1 in
      --automount=*) ;;
      *) [ -d "$1" ] && folder_kinds=${folder_kinds}d || folder_kinds=${folder_kinds}n ;;
    esac
    shift
  done
}
