# Receives the config folder. The new folder replaces the old one only after everything has arrived. The container's own
# API token and signing key are kept, and so are the IDs of its disks and repositories, which must outlive its state.
#
# Arguments: the config folder
# Input: a line "MODE SIZE PATH" before each file, and then "end"
# Output: none
# Runs: in the autopilot's container, as root

folder=$1
new=$folder.new
old=$folder.old

rm -rf "$new"
# shellcheck disable=SC2174 # The secrets are in the last folder.
mkdir -p -m 700 "$new/secrets"
umask 077

is_complete=
while read -r mode size path; do
  if [ "$mode" = end ]; then
    is_complete=yes
    break
  fi
  mkdir -p "$(dirname "$new/$path")"
  head -c "$size" >"$new/$path"
  [ "$(wc -c <"$new/$path")" -eq "$size" ] || exit 1
  chmod "$mode" "$new/$path" || exit 1
done
if [ -z "$is_complete" ]; then
  echo 'the connection was lost' >&2
  exit 1
fi

for file in "$folder"/secrets/* "$folder/known-destinations.json"; do
  target=$new${file#"$folder"}
  [ ! -f "$file" ] || [ -e "$target" ] || cp -p "$file" "$target" || exit 1
done
rm -rf "$old"
[ ! -e "$folder" ] || mv "$folder" "$old" || exit 1
mv "$new" "$folder" || exit 1
rm -rf "$old"
