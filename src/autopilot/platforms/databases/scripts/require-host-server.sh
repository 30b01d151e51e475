# Fails unless a database server outside of all containers works in a directory.
#
# Arguments: the data directory
# Output: none
# Runs: on the host of a service, as its login, which is often root

directory=$1

for process in /proc/[0-9]*; do
  [ "$process/cwd" -ef "$directory" ] || continue
  [ "$process/ns/pid" -ef /proc/self/ns/pid ] || continue
  grep -qxE 'postgres|postmaster|mariadbd|mysqld' "$process/comm" && exit
done
echo 'the server is not running on the host' >&2
exit 1
