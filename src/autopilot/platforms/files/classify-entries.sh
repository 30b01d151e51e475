# Tells the entries of folders that belong to archives or to a restic repository from the rest. It skips hidden entries.
#
# Arguments: folders
# Output: "backup PATH" or "other PATH" for each entry, ending with NUL
# Runs: on the host of a service, as its login, which is often root

# is_repository FOLDER
is_repository() {
  [ -f "$1/config" ] && [ -d "$1/keys" ] && [ -d "$1/snapshots" ]
}

# has_archives FOLDER
has_archives() {
  set -- "$1"/[0-9][0-9][0-9][0-9]-??-??T??-??-??Z-*
  [ -f "$1" ]
}

for folder; do
  for entry in "${folder%/}"/*; do
    [ -e "$entry" ] || [ -L "$entry" ] || continue
    case ${entry##*/} in
      config | data | index | keys | locks | snapshots | homelab.password | homelab.reserve) repository=$folder ;;
      *) repository=${entry%.password} ;;
    esac

    if is_repository "$repository" || is_repository "$entry" || has_archives "$entry"; then
      printf 'backup %s\0' "$entry"
    else
      printf 'other %s\0' "$entry"
    fi
  done
done
