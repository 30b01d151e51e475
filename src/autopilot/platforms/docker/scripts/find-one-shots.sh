# Finds the containers that look like one-shot jobs rather than servers.
#
# Arguments: the IDs of exited containers
# Needs: exited-container.sh
# Output: one ID per line, and empty lines
# Runs: on the host of a service, as its login, which is often root

# A container that ran longer than this is treated as a stopped server.
max_job_seconds=3600

runs_server_of_image() {
  command='{{json .Config.Entrypoint}}{{json .Config.Cmd}}'
  image=$(field '{{.Image}}')
  default=$(docker image inspect --format "{{if .Config.ExposedPorts}}$command{{end}}" "$image" 2>/dev/null)
  [ "$default" = "$(field "$command")" ]
}

# seconds_of TIME
seconds_of() {
  date -d "$1" +%s || echo 0
}

# shellcheck disable=SC2034 # exited-container.sh reads "id".
for id; do
  started=$(field '{{.State.StartedAt}}') || exit
  finished=$(field '{{.State.FinishedAt}}') || exit
  seconds=$(($(seconds_of "$finished") - $(seconds_of "$started")))
  if [ "$seconds" -gt "$max_job_seconds" ] || was_stopped "$started" || runs_server_of_image; then
    continue
  fi
  field '{{if not .HostConfig.PortBindings}}{{.Id}}{{end}}'
done
