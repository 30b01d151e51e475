# Defines "keep_open NOTE [PREFIX...]", which keeps the current directory open until descriptor 6 ends. PREFIX switches
# to the user who will use it, because only root and that user can reach the directory of a process.
#
# Arguments: none
# Output: the function prints "held", the ID of the process that stays in the directory, and NOTE, ending with NUL
# Runs: on the host of a service, as its login, which is often root

keep_open() {
  note=$1
  shift
  # shellcheck disable=SC2016 # The inner shell expands these.
  "$@" sh -c 'cat <&6 >/dev/null 2>&1 & printf "held %s%s\0" $! "$0"' "$note"
}
