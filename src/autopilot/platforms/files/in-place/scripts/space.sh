# Defines "space DIRECTORY", which measures the filesystem of a directory that may not exist yet.
#
# Arguments: none
# Output: the function prints the device, total blocks, blocks free for root, blocks free for others, block size, total
#   inodes and free inodes, ending with NUL
# Runs: on the host of a service, as its login, which is often root

space() {
  # No link works in a view, not even the owner's.
  folder=$(readlink -m -- "$1") || folder=$1
  while [ ! -d "$folder" ]; do
    folder=$(dirname -- "$folder")
  done
  printf '%s %s\0' "$(stat -c %d -- "$folder")" "$(stat -f -c '%b %f %a %S %c %d' -- "$folder")"
}
