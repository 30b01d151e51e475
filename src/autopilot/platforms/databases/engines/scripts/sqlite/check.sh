# Checks the integrity of an SQLite database, and counts its rows.
#
# Arguments: the database's URI, the pragma that runs the check, a word if the sqlite3 program may be used
# Variables: NO_PYTHON, OPEN_TIMEOUT_SECONDS, RUN_SQL
# Output: the result of the check, "--", each table's hex-encoded name and row count, and "counted" if it counted all
# Runs: on the host of a service or on the autopilot's machine, as its login (often root), or in a scratch container

uri=$1 pragma=$2 allows_program=$3

if [ -n "$allows_program" ] && command -v sqlite3 >/dev/null; then
  sql() {
    sqlite3 -init /dev/null -batch -bail -separator ' ' -cmd '.timeout 10000' "$uri"
  }
elif python3 -I -c 'import sqlite3' 2>/dev/null; then
  sql() {
    python3 -I -X utf8 -c "$RUN_SQL" "$uri" "$OPEN_TIMEOUT_SECONDS"
  }
else
  echo "$NO_PYTHON"
  exit
fi

# Prints a statement that counts each table. To prevent SQL injection, table names are used only as quoted, single-line
# identifiers. Counting avoids the indexes, which may need the application's collations.
list_counts() {
  echo "select printf('select %Q, count(*) from \"%w\" not indexed;', hex(name), name) from sqlite_master" \
    "where type = 'table' and rootpage > 0 and instr(name, char(10)) + instr(name, char(13)) = 0;" | sql
}

echo "pragma $pragma(5);" | sql 2>&1
echo --
counts=$(list_counts 2>/dev/null) || exit 0
printf '%s\n' "$counts" | sql 2>/dev/null || exit 0
echo counted
