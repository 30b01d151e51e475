# Defines "try_writing FOLDER UID:GID...". It creates the file TRIAL where a restore would stage its files, gives it to
# each owner, and deletes it.
#
# Arguments: none
# Variables: DISPLACED_FOLDER, TRIAL
# Needs: no-follow.sh, discard.sh, the function "open_store" of swap.ts
# Output: the function prints the first obstacle, ending with NUL: "file ERROR", "owner UID:GID", or nothing
# Runs: on the host of a service, as its login, which is often root

first_obstacle() (
  umask 077
  if ! error=$({ open_store "$folder" && remove "./$TRIAL" && create_file "./$TRIAL"; } 2>&1); then
    printf 'file %s' "$(printf %s "$error" | sed -n '1s/.*: //p')"
    exit 0
  fi

  open_store "$folder"
  # A filesystem that ignores the mode of a new file, such as exFAT or SMB, has no owners to restore.
  [ "$(stat -c %a "./$TRIAL")" = 600 ] || exit 0
  for owner; do
    [ "$(stat -c %u:%g "./$TRIAL")" != "$owner" ] || continue
    if ! chown -h "$owner" "./$TRIAL" 2>/dev/null; then
      printf 'owner %s' "$owner"
      exit 0
    fi
  done
)

try_writing() {
  folder=$1
  shift
  while [ ! -d "$folder" ]; do
    folder=$(dirname -- "$folder")
  done
  first_obstacle "$@"
  printf '\0'
  discard "$(realpath -ms -- "$folder/$DISPLACED_FOLDER")" "$TRIAL" 2>/dev/null || :
}
