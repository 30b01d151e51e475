# Defines "list PATH DEPTH [-o -path PROTECTED]...", which lists files without following links. DEPTH may be empty.
#
# Arguments: none
# Variables: DISPLACED_FOLDER
# Output: the function prints two records for each file, each ending with NUL: its type letter, metadata and path, and
#   the target if it is a link. The letter is P for a path that a restore must not touch, and U for an unreadable folder.
# Runs: on the host of a service, as its login, which is often root

fields='%m %U %G %T@ %C@ %s %D %i %n %p\0%l\0'

list() {
  top=$1 depth=$2
  shift 2
  [ -e "$top" ] || [ -L "$top" ] || return 0
  find "$top" ${depth:+-maxdepth "$depth"} -ignore_readdir_race \
    '(' -name "$DISPLACED_FOLDER" "$@" ')' -printf "P $fields" -prune \
    -o -type d '!' '(' -readable -executable ')' -printf "U $fields" -prune \
    -o -printf "%y $fields"
}
