# Defines "keep_open KIND", which keeps the current directory open until descriptor 6 ends.
#
# Arguments: none
# Output: the function prints KIND and the ID of the process that stays in the directory, ending with NUL
# Runs: on the host of a service, as its login, which is often root

keep_open() {
  cat <&6 >/dev/null 2>&1 &
  printf '%s %s\0' "$1" $!
}
