# Defines functions that find the paths that a login other than root cannot change. It can unlock its own.
#
# Arguments: see each function
# Output: each function prints the path that is in the way, ending with NUL, or nothing
# Runs: on the host of a service, as its login

# shellcheck disable=SC3067 # dash and BusyBox have -O.
is_own() {
  [ -O "$1" ]
}

# check_folder PATH: for a folder that gains or loses entries. Moving a folder changes its ".." entry.
check_folder() {
  [ ! -d "$1" ] || [ -L "$1" ] || [ -w "$1" ] || is_own "$1" || printf '%s\0' "$1"
}

# check_move PATH FOLDER: in a folder with the sticky bit, only the owner of the entry or of the folder can move it.
check_move() {
  check_folder "$1"
  # shellcheck disable=SC3065 # dash and BusyBox have -k.
  [ ! -k "$2" ] || is_own "$2" || [ "$(stat -c %u "$1")" = "$(id -u)" ] || printf '%s\0' "$2"
}

# check_mode PATH MODE: only the owner can change a mode.
check_mode() {
  [ -L "$1" ] || is_own "$1" || [ "$(stat -c %a "$1")" = "$2" ] || printf '%s\0' "$1"
}
