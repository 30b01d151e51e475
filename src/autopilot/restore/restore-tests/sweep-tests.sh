# Deletes the folders of restore tests that are no longer in use, with their containers.
#
# Arguments: the name of a folder whose test has finished, or nothing
# Variables: PARENT, TEST_LABEL, TEST_PROJECT
# Needs: no-follow.sh, enter-parent.sh
# Output: the IDs of the deleted containers
# Runs: on the host of a service, as its login, which is often root

finished=$1

[ -e "$PARENT" ] || exit 0
enter_parent
for name in test-[0-9]*; do
  [ -d "$name" ] || continue
  # A folder is in use for as long as the shell with its number stays here.
  if [ "$name" != "$finished" ] && [ "/proc/${name#test-}/cwd" -ef . ]; then
    continue
  fi

  ids=$(docker ps --all --quiet --filter "name=$TEST_PROJECT" --filter "label=$TEST_LABEL=$PWD/$name/files") || exit
  # shellcheck disable=SC2086 # Each ID is an argument.
  [ -z "$ids" ] || docker rm --force --volumes $ids || exit
  [ "$(id -u)" = 0 ] || chmod -R u+rwX "$name"
  rm -rf --one-file-system "$name" || exit
done
rmdir "$PARENT" 2>/dev/null || :
