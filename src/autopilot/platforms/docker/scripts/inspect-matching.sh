# Inspects all matching containers. It tries again if one is removed between "docker ps" and "docker inspect".
#
# Arguments: options of docker ps
# Output: a JSON array
# Runs: on the host of a service, as its login, which is often root

ids=$(docker ps --all --quiet --no-trunc "$@") || exit
while [ -n "$ids" ]; do
  # shellcheck disable=SC2086 # Each ID is an argument.
  if json=$(docker container inspect $ids); then
    printf %s "$json"
    exit
  fi
  before=$ids
  ids=$(docker ps --all --quiet --no-trunc "$@") || exit 1
  [ "$ids" != "$before" ] || exit 1
done
echo '[]'
