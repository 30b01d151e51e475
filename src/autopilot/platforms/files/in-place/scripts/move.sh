# Functions that move files from the current directory. Only root can move a read-only directory, so they make such
# directories writable for the move. setAttributes restores their modes.
#
# Arguments: see each function
# Needs: no-follow.sh (THERE)
# Output: none
# Runs: on the host of a service, as its login, which is often root

# An option of mv, which the script that follows may set.
move_option=

unlock_here() {
  [ -w . ] || chmod u+w .
}

# move TARGET ./NAME...
move() {
  target=$1
  shift
  for name; do
    [ ! -d "$name" ] || [ -L "$name" ] || [ -w "$name" ] || set_mode "$name" u+w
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
