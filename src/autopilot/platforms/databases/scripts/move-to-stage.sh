# Moves the copy of an SQLite database and its journal files into the staging folder, with the original's owner and
# mode. It accepts only regular files, because the copy might come from an untrusted container.
#
# Arguments: the original, the folder with the copy, its path in the staging folder
# Variables: JOURNALS, OPEN_TIMEOUT_SECONDS
# Needs: no-follow.sh
# Output: a line for each file, such as "suffix" and "suffix-wal"
# Runs: on the host of a service, as its login, which is often root

original=$1 work=$2 staged=$3

require_regular_file() {
  [ -f "$file" ] && [ ! -L "$file" ] && return
  echo "$original$suffix is not a regular file" >&2
  exit 1
}

folder=${original%/*}
enter "${folder:-/}"
mkdir -p -- "${staged%/*}" || exit
for suffix in '' $JOURNALS; do
  file=$work/copy$suffix
  [ -z "$suffix" ] || [ -s "$file" ] || continue
  require_regular_file
  # The original may have become a FIFO, or a link to a setuid program.
  timeout "$OPEN_TIMEOUT_SECONDS" \
    cp -P --attributes-only --preserve=mode,ownership -- "./${original##*/}" "$file" || exit
  require_regular_file
  mv -T -- "$file" "$staged$suffix" || exit
  echo "suffix$suffix"
done
