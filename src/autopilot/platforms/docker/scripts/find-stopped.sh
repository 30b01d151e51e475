# Finds the containers that someone has stopped.
#
# Arguments: the IDs of exited containers
# Needs: exited-container.sh
# Output: one ID per line
# Runs: on the host of a service, as its login, which is often root

for id; do
  started=$(field '{{.State.StartedAt}}') || exit
  if was_stopped "$started"; then
    echo "$id"
  fi
done
