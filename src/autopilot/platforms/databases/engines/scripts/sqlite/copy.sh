# Copies an SQLite database to the file "copy" in an empty folder. It uses the first method that works:
# 1. A plain copy, if the database is idle. Opening it with SQLite could leave -wal and -shm files behind.
# 2. SQLite's online backup.
# 3. A plain copy of the database and its journals, which is crash-consistent.
#
# Arguments: the database, its URL-encoded name, the folder for the copy
# Variables: JOURNALS
# Needs: no-follow.sh, find-tool.sh, with-sqlite.sh
# Output: none
# Runs: on the host of a service, as its login, which is often root

folder=${1%/*} database=./${1##*/} copy=$3/copy

# Unlike cp and cmp, dd can open a file without waiting for a FIFO.
read_file() {
  dd iflag=nofollow,nonblock bs=128K status=none "$@"
}

copy_file() {
  suffix=$1
  read_file if="$database$suffix" of="$copy$suffix" conv=sparse || return
  touch --no-dereference --reference="$database$suffix" -- "$copy$suffix"
}

copy_files() {
  rm -f -- "$copy" "$copy"-*
  [ -f "$database" ] || return
  copy_file '' || return
  for journal in $JOURNALS; do
    [ ! -s "$database$journal" ] || copy_file "$journal" 2>/dev/null
  done
  # A journal may have gone meanwhile. The comparison decides.
  return 0
}

is_unchanged() {
  for suffix in $JOURNALS ''; do
    if [ -e "$copy$suffix" ]; then
      read_file if="$database$suffix" 2>/dev/null | cmp -s -- - "$copy$suffix" || return
    else
      [ ! -s "$database$suffix" ] || return
    fi
  done
}

# Byte 18 of the header is 2 in WAL mode: https://sqlite.org/fileformat.html
has_no_writer() {
  [ -z "$tool" ] || [ "$(od -An -tu1 -j18 -N1 "$copy")" -eq 2 ] || with_sqlite lock 2>/dev/null
}

enter "${folder:-/}"
find_tool host

if [ ! -s "$database-wal" ] && [ ! -s "$database-journal" ]; then
  copy_files || exit
  has_no_writer && is_unchanged && exit
fi

rm -f -- "$copy" "$copy"-*
with_sqlite copy && exit

for _ in 1 2 3; do
  copy_files || exit
  is_unchanged && exit
done
[ -z "$tool" ] || exit 1
exit 69 # EX_UNAVAILABLE: only Python could lock the database.
