# Lists when containers were started, were sent a signal, and exited. Docker keeps only the last 256 events of a host.
#
# Arguments: the period in seconds, and then a --filter for each container
# Output: the time in seconds, and then a line per event: its time in ns, its action, the ID, and any exit code
# Runs: on the host of a service, as its login, which is often root

period=$1
shift
now=$(date +%s) || exit
echo "$now"

# The end is a whole second, so the current one must pass first.
docker events --since "$((now - period))" --until "$((now + 1))" --filter type=container "$@" \
  --filter event=start --filter event=kill --filter event=die \
  --format '{{.TimeNano}} {{.Action}} {{.Actor.ID}} {{index .Actor.Attributes "exitCode"}}'
