# Keeps only some images under a name. It tags each as NAME:ID, and removes all other tags of that name.
#
# Arguments: the name, and then the IDs of the images
# Output: none
# Runs: on the host of a service, as its login, which is often root

repository=$1
shift

for id; do
  docker tag "$id" "$repository:${id#sha256:}" || exit
done

for tag in $(docker image ls --format '{{.Tag}}' "$repository"); do
  case " $* " in
    *" sha256:$tag "*) ;;
    *) docker image rm "$repository:$tag" >/dev/null 2>&1 || true ;;
  esac
done
