# Stops the temporary server if it is still running, and deletes its private folder.
#
# Arguments: the data directory, the private folder for the socket
# Output: none
# Runs: in a scratch container, or on a host as an account other than root

data=$1 private=$2

if [ -e "$private/log" ] && [ ! -e "$private/status" ] && kill -QUIT "$(head -n 1 "$data/postmaster.pid")"; then
  for _ in $(seq 300); do
    [ ! -e "$private/status" ] || break
    sleep 0.1
  done
fi
rm -rf "$private"
