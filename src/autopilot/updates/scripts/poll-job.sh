# Reports on an update job.
#
# Arguments: $0 is the job's folder
# Output: "running", or "gone" if the job was killed. Otherwise its exit code, the updates that were available before
#   and after it, and the end of its log.
# Runs: in a guest or on a node as root, or on a host as its login

folder=$0

# The job may end between the two tests.
for _ in 1 2; do
  if test -e "$folder/code"; then
    cat "$folder/code" "$folder/found" 2>/dev/null
    echo '=== left'
    cat "$folder/left" 2>/dev/null
    echo '=== log'
    tail -c 1000000 "$folder/log" | tail -n 1000
    exit
  fi
  if kill -0 "$(cat "$folder/pid" 2>/dev/null)" 2>/dev/null; then
    echo running
    exit
  fi
done
echo gone
