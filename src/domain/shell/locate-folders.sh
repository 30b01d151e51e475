# Tells what is mounted on a node, where some folders really are, and which machines the node has talked to.
#
# Arguments: the absolute paths of the folders
# Output: /proc/mounts, /etc/fstab, the ARP table, and the real path of each folder, or nothing for one that is missing.
#   Each ends with a null byte.
# Runs: on a node, as root

for table in /proc/mounts /etc/fstab /proc/net/arp; do
  # The options in fstab may hold the password of a share.
  awk -v table="$table" 'table ~ /fstab/ { print $1, $2, $3; next } 1' "$table" 2>/dev/null
  printf '\0'
done

for path; do
  # A share whose server is down would block.
  printf '%s\0' "$(timeout -s KILL 3 readlink -e -- "$path" 2>/dev/null)"
done
