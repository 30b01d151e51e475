# Recreates a container with one of Unraid's own scripts, and survives a lost connection.
#
# Arguments: the name of Unraid's script, the container, its image tag, the image that the tag should point to
# Output: none. The caller checks the new container.
# Runs: on an Unraid server, as root

action=$1 name=$2 tag=$3 image=$4
script=/usr/local/emhttp/plugins/dynamix.docker.manager/scripts/$action
holder=homelab-holder-$name

if [ ! -x "$script" ]; then
  echo "$script not found" >&2
  exit 1
fi
trap '' HUP PIPE

case $tag in
  *@*) ;;
  *) docker tag "$image" "$tag" || exit ;;
esac

if old=$(docker container inspect --format '{{.Image}}' "$name" 2>/dev/null); then
  docker rm --volumes "$holder" >/dev/null 2>&1
  if [ "$action" = update_container ]; then
    # update_container deletes the old image, which a rollback needs. It cannot while a container uses that image.
    docker create --name "$holder" --label homelab.scratch=holder --network none --entrypoint true "$old" \
      >/dev/null || exit
  else
    # rebuild_container kills the container.
    docker stop "$name" >/dev/null || exit
  fi
fi

# Unraid's scripts may print passwords.
"$script" "$name" >/dev/null 2>&1
docker rm --volumes "$holder" >/dev/null 2>&1
exit 0
