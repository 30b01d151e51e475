# Defines "kind_of FOLDER SIGN SIGN...", which recognizes a store by two patterns for its files.
#
# Arguments: none
# Output: the function prints the index of the last pair that matches, or "none", ending with NUL
# Runs: on the host of a service, as its login, which is often root

# has PATTERN
has() {
  # shellcheck disable=SC2231 # The pattern must match files.
  for sign in "$folder"/$1; do
    [ -e "$sign" ] && return
  done
  return 1
}

kind_of() {
  folder=$1 kind=none index=0
  shift
  while [ $# -gt 0 ]; do
    if has "$1" && has "$2"; then
      kind=$index
    fi
    index=$((index + 1))
    shift 2
  done
  printf '%s\0' "$kind"
}
