# Merges exact FLOAT values into a dump. The second dump of table N is in DUMP.N, and lists the rows in the same order.
#
# Arguments: the dump, the marker around the values
# Input: a line with the tab-separated database and name of each table
# Variables: ENGINE_PATTERN, MERGE_ROWS
# Output: the number of each table in which a row stays rounded
# Runs: on the host of a service, as its login, which is often root

export dump="$1" marker="'?$2'?"
trap 'rm -f "$dump".*' EXIT

cat >"$dump.tables" || exit
: >"$dump.rounded" || exit
LC_ALL=C awk -v engines="$ENGINE_PATTERN" "$MERGE_ROWS" <"$dump" >"$dump.exact" || exit
cat "$dump.rounded" || exit
mv "$dump.exact" "$dump"
