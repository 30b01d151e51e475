# Gives an uploaded backup its name, after it has verified and protected it, and stored its notes.
#
# Arguments: the volume, the SHA-256 of the archive, the SHA-256 of the notes
# Input: the notes
# Variables: UPLOAD_EXISTS, UPLOAD_STORED
# Output: UPLOAD_STORED or UPLOAD_EXISTS. Nothing if a checksum differs.
# Runs: on a node, as root, in Bash with pipefail

volume=$1 archive_sum=$2 notes_sum=$3

file=$(pvesm path "$volume") || exit
# The private folder keeps a second upload from replacing the verified file.
work=$(mktemp -d "${file%/*}/.upload.XXXXXX") || exit
trap 'rm -rf "$work"' EXIT
set -eC

mv -T "$file.tmp" "$work/archive"
cat >"$work/notes"
: >"$work/protected"
sync "$work"/* &
sums="$(sha256sum <"$work/archive") $(sha256sum <"$work/notes")"
wait $!
[ "$sums" = "$archive_sum  - $notes_sum  -" ] || exit 0

if [ -e "$file" ] || [ -L "$file" ]; then
  echo "$UPLOAD_EXISTS"
  exit
fi
mv -fT "$work/protected" "$file.protected"
mv -fT "$work/notes" "$file.notes"
mv -nT "$work/archive" "$file"
if [ -e "$work/archive" ]; then
  echo "$UPLOAD_EXISTS"
else
  echo "$UPLOAD_STORED"
fi
