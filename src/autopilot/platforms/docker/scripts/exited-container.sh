# Functions that describe the exited container whose ID is in the variable "id".
#
# Arguments: see each function
# Output: see each function
# Runs: on the host of a service, as its login, which is often root

# shellcheck disable=SC2154 # The script that follows sets "id".
root=$(docker info --format '{{.DockerRootDir}}') || exit

# field FORMAT: prints what "docker inspect" knows.
field() {
  docker container inspect --format "$1" "$id"
}

# Succeeds if someone has stopped the container since it started. The API does not return this flag. Without root only
# the events remain, of which Docker keeps 256.
was_stopped() {
  since=$1
  file=$root/containers/$id/config.v2.json
  if [ -r "$file" ]; then
    grep -q '"HasBeenManuallyStopped":true' "$file"
  else
    [ -n "$(docker events --since "$since" --until 0s --filter "container=$id" --filter event=kill)" ]
  fi
}
