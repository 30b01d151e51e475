# Starts an update as a detached job. It must keep running even if a package upgrade drops the connection or restarts
# the guest agent. A job that exists is not started again.
#
# Arguments: $0 is the job's folder. Then come its script and its name.
# Output: none
# Runs: in a guest or on a node as root, or on a host as its login

folder=$0 script=$1 name=$2

mkdir -m 700 "$folder" 2>/dev/null || exec test -d "$folder"
printf '%s\n' "$script" >"$folder/job"
if test -d /run/systemd/system && command -v systemd-run >/dev/null; then
  if ! systemd-run --quiet --collect --unit="$name" /bin/sh "$folder/job"; then
    rm -rf "$folder"
    exit 1
  fi
else
  setsid /bin/sh "$folder/job" >/dev/null 2>&1 </dev/null &
fi

attempt=0
while test "$attempt" -lt 100; do
  test -e "$folder/pid" && exit 0
  sleep 0.1 2>/dev/null || sleep 1
  attempt=$((attempt + 1))
done
exit 1
