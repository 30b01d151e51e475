# Keeps the deployed autopilot from starting new jobs, and lists those that are still running. It queries SQLite
# directly, because the container may have an older version of homelab.
#
# Arguments: none
# Variables: LOCKS, PAUSE_FILE, PRINT_ROWS, STATE_FOLDER, UNREADABLE
# Output: one job per line, or UNREADABLE
# Runs: in the autopilot's container, as root

cd "$STATE_FOLDER" 2>/dev/null || exit 0
[ -f autopilot.db ] || exit 0
touch "$PAUSE_FILE"

if ! rows=$(python3 -I -c "$PRINT_ROWS" autopilot.db "$LOCKS"); then
  echo "$UNREADABLE"
  exit 0
fi

echo "$rows" | while read -r pid started boot run; do
  [ "$boot" = "$(cat /proc/sys/kernel/random/boot_id)" ] || continue
  # The start time of a process is the 20th field after its name: see proc(5).
  if [ "$started" = "$(sed 's/.*) //' "/proc/$pid/stat" 2>/dev/null | cut -d ' ' -f 20)" ]; then
    echo "$run"
  fi
done
