# Looks at the paths that a restore would replace.
#
# Arguments: paths, which need not exist
# Variables: PERMIT
# Output: three records for each path, each ending with NUL:
#   1. Its real path.
#   2. What is there: "nothing", a "file", or a folder with "files".
#   3. "yes" if the marker exists that lets a restore overwrite the path and is no link, or else "no".
# Runs: on the host of a service, as its login, which is often root

for path; do
  path=$(readlink -m -- "$path") || exit
  content=nothing
  if [ -d "$path" ]; then
    entry=$(find "$path" -mindepth 1 -maxdepth 1 -print -quit) || exit
    [ -z "$entry" ] || content=files
  elif [ -e "$path" ]; then
    content='file'
  fi

  has_permit=no
  if [ -f "$path$PERMIT" ] && [ ! -L "$path$PERMIT" ]; then
    has_permit=yes
  fi
  printf '%s\0' "$path" "$content" "$has_permit"
done
