# Finds the Compose services whose containers share the network, IPC or PID namespace of a deleted container.
#
# Arguments: the name of the project
# Output: one service per line
# Runs: on the host of a service, as its login, which is often root

project=$1
label=com.docker.compose
modes='{{.HostConfig.NetworkMode}} {{.HostConfig.IpcMode}} {{.HostConfig.PidMode}}'

ids=$(docker ps --all --quiet --filter "label=$label.project=$project" --filter "label=$label.oneoff=False") || exit
for id in $ids; do
  for mode in $(docker inspect --format "$modes" "$id"); do
    case $mode in
      container:*) owner=${mode#container:} ;;
      *) continue ;;
    esac
    if ! docker container inspect "$owner" >/dev/null 2>&1; then
      docker inspect --format "{{index .Config.Labels \"$label.service\"}}" "$id"
    fi
  done
done
