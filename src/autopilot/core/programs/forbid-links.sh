# Functions that make a private mount, in which the kernel refuses all links and devices. The namespace must come from
# NEW_NAMESPACE in no-follow.ts.
#
# Arguments: see each function
# Variables: LIST_OPEN_MOUNTS
# Output: none
# Runs: on the host of a service, as root of a new mount namespace

# bind_privately --bind|--rbind SOURCE TARGET: the new mount does not get the host's later mounts, in which links would
# work.
bind_privately() {
  mount --no-mtab --no-canonicalize --make-rprivate "$@"
}

list_open_mounts() {
  awk "$LIST_OPEN_MOUNTS" "$@" </proc/self/mountinfo
}

# forbid_links MOUNT_POINT...: protects these mounts, and every mount below them. It fails unless the kernel confirms
# that. The paths must be free of links.
forbid_links() {
  # A remount must repeat the options that a mount has. Its failure is left to the check below.
  list_open_mounts "$@" 2>/dev/null | while read -r options point; do
    mount --no-mtab --no-canonicalize --internal-only \
      -o "remount,bind,$options,nosymfollow,nodev" none "$(printf %b "$point")" 2>/dev/null || :
  done

  # Linux before 5.10 and old versions of mount ignore nosymfollow.
  open_mounts=$(list_open_mounts "$@") || return
  [ -n "$open_mounts" ] || return 0
  printf '%s\n' "$open_mounts" | {
    read -r _ point
    printf 'cannot set nosymfollow and nodev on the mount at %b\n' "$point" >&2
  }
  return 1
}
