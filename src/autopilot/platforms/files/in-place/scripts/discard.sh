# Defines "discard FOLDER NAME", which deletes the staged files of a service, and their folder if it is then empty.
#
# Arguments: none
# Variables: DISPLACED_FOLDER
# Needs: no-follow.sh
# Output: none
# Runs: on the host of a service, as its login, which is often root

discard() {
  store=$1 staged=$2
  try_enter "$store" 2>/dev/null || return 0
  remove "./$staged"
  cd -P .. || return
  rmdir "$DISPLACED_FOLDER" 2>/dev/null || :
}
