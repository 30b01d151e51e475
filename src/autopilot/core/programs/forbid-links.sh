# Defines "forbid_links FOLDER". It makes the kernel refuse all links and devices in the mount at FOLDER, and in every
# mount below it. It fails unless the kernel confirms that.
#
# Arguments: none
# Variables: LIST_OPEN_MOUNTS
# Output: none
# Runs: on the host of a service, as root of a new mount namespace

list_open_mounts() {
  awk "$LIST_OPEN_MOUNTS" /proc/self/fdinfo/0 /proc/self/mountinfo <"$1/."
}

forbid_links() {
  # A remount must repeat the options that a mount has. Its failure is left to the check below.
  list_open_mounts "$1" | while read -r options point; do
    mount --no-mtab --no-canonicalize --internal-only \
      -o "remount,bind,$options,nosymfollow,nodev" none "$(printf %b "$point")" 2>/dev/null || :
  done

  # Linux before 5.10 and old versions of mount ignore nosymfollow.
  open_mounts=$(list_open_mounts "$1") || return
  [ -n "$open_mounts" ] || return 0
  printf 'cannot set nosymfollow on a mount in %s\n' "$1" >&2
  return 1
}
