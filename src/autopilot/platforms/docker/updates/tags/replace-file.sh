# Replaces the contents of a file in one step, and keeps its owner, mode and other attributes. The new file is made in
# a private folder, where nobody can swap it for a link.
#
# Arguments: the real path of the file, the SHA-256 that it must still have, and that of the new contents
# Input: the new contents, in Base64
# Needs: no-follow.sh
# Output: "changed" if the file has another checksum, and was left alone
# Runs: on the host of a service, as its login, which is often root

file=$1 checksum=$2 new_checksum=$3
name=${file##*/}
folder=${file%/*}
stage=.homelab-new-tag

stop() {
  printf '%s %s\n' "$file" "$1" >&2
  exit 1
}

replace() (
  enter "$folder/$stage"
  [ "$(stat -c %u .)" = "$(id -u)" ] || stop 'is in a folder that someone else is changing'
  cp -a "../$name" ./new || exit
  if [ -L ./new ] || [ ! -f ./new ] || [ "$(sha256sum <./new)" != "$checksum  -" ]; then
    echo changed
    exit
  fi
  [ "$(stat -c %h "../$name")" = 1 ] || stop 'has a hard link, which would keep the old contents'
  base64 -d >./new || exit
  [ "$(stat -c %u:%g:%a ./new)" = "$(stat -c %u:%g:%a "../$name")" ] || stop 'would lose its owner or mode'
  [ "$(sha256sum <./new)" = "$new_checksum  -" ] || stop 'was not changed, because its new contents are incomplete'
  sync ./new && mv -fT ./new "../$name" && sync ..
)

enter "${folder:-/}"
remove "./$stage"
mkdir -m 700 "./$stage" || exit
replace
status=$?
remove "./$stage"
exit "$status"
