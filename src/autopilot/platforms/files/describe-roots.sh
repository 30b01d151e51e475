# Describes the backed-up paths. The device number is not part of the second record, because it can change with every
# boot.
#
# Arguments: paths
# Needs: has-data.sh
# Output: four records for each path, each ending with NUL: its real path; its inode and birth time, if it is a
#   directory; "data", if it is a Docker volume that is not empty; its device number and exact birth time, if it is a
#   directory
# Runs: on the host of a service, as its login, which is often root

for path; do
  data=
  case $path in
    */volumes/*/_data) ! has_data "$path" || data=data ;;
  esac
  printf '%s\0' "$(readlink -f -- "$path")" "$([ -d "$path" ] && stat -L -c '%i:%W' -- "$path")"
  printf '%s\0' "$data" "$([ -d "$path" ] && stat -L -c '%d %w' -- "$path")"
done 2>/dev/null
