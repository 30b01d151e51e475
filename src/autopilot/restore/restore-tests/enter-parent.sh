# Defines "enter_parent", which enters the folder of all restore tests. Any account can write to /var/tmp, and could
# have prepared that name.
#
# Arguments: none
# Variables: TEMPORARY, WORK_SUBFOLDER
# Needs: no-follow.sh
# Output: none
# Runs: on the host of a service, as its login, which is often root

enter_parent() {
  cd -P "$TEMPORARY" || exit
  enter "$PWD/$WORK_SUBFOLDER"
  if [ ! -O . ]; then
    echo "$PWD belongs to another user" >&2
    exit 1
  fi
}
