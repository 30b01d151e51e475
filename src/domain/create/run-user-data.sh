# Reads a user's script, and runs it only if all of its bytes have arrived.
#
# Arguments: the size of the script in bytes, the ID of this run
# Input: the script
# Variables: SCRIPT_EXIT_FILE, SCRIPT_LOG
# Output: that of the script as it appears, possibly without its end
# Runs: in a new container, as root

size=$1 run_id=$2

mkdir -p "${SCRIPT_LOG%/*}" || exit
rm -f "$SCRIPT_LOG" "$SCRIPT_EXIT_FILE" || exit
(
  umask 077
  set -C
  : >"$SCRIPT_LOG"
) || exit

# The output passes through a pipe, because "echo >/dev/stderr" would truncate a file.
folder=$(mktemp -d) || exit
mkfifo "$folder/output" || exit
cat "$folder/output" >>"$SCRIPT_LOG" 2>&1 &

# The script's file is unlinked while it is still empty, so not even a crash leaves it behind.
# shellcheck disable=SC2094 # It is written through one descriptor, and then run through the other.
exec 5>"$folder/output" 3>"$folder/script" 4<"$folder/script"
chmod 700 "$folder/script" || exit
rm -r "$folder" || exit
cat >&3 || exit
exec 3>&-

script=/proc/$$/fd/4
if ! [ "$(wc -c <"$script")" -eq "$size" ]; then
  echo 'the script did not arrive completely' >&2
  exit 1
fi

# Only tail writes to the connection. The script therefore survives its loss, and a daemon cannot keep it open.
tail -f "$SCRIPT_LOG" 2>/dev/null &
(exec "$script" </dev/null >&5 2>&5 4<&- 5>&-)
status=$?
umask 077
echo "$status $run_id" >"$SCRIPT_EXIT_FILE"
kill $! 2>/dev/null

# Exit code 255 would look like a failure of SSH.
[ "$status" -ne 255 ] || status=1
exit "$status"
