# Counts the rows in a dump. Fails if the dump is truncated.
#
# Arguments: those of track-table.awk
# Input: the dump
# Needs: track-table.awk
# Output: the tab-separated row count, database and name of each table
# Runs: on the host of a service or on the autopilot's machine, as its login, which is often root

{ last = $0 }

/^INSERT INTO / {
  if (isData) rows[table]++
  next
}

END {
  if (last != "-- Dump completed") {
    print "check-failed: the dump is cut off" | "cat >&2"
    exit 1
  }
  for (table in rows) printf "%.0f\t%s\n", rows[table], table
}
