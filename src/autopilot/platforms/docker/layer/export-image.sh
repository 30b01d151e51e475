# Prints the files of an image, through a container that never starts. "docker save" would need the image's size in free space.
#
# Arguments: options of docker create, and then the image
# Variables: TEST_LABEL
# Output: a tar archive
# Runs: on the host of a Docker service, as its login

label=$TEST_LABEL=image-files

# A killed run leaves its container behind.
docker container prune --force --filter "label=$label" --filter until=6h >/dev/null 2>&1

id=$(docker create --network none --label "$label" --entrypoint /never-started "$@") || exit
trap 'docker rm --volumes "$id" >/dev/null 2>&1' EXIT
trap 'exit 1' HUP INT PIPE TERM
docker export "$id"
