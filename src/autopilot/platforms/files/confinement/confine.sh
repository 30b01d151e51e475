# Runs a command for which no link works in some folders, or in the mounts below them. All paths stay the same.
#
# Arguments: the folders, "--", the command
# Needs: no-follow.sh, forbid-links.sh
# Output: that of the command. The exit code is 125 if a folder cannot be protected, because tar uses 1 for success.
# Runs: on the host of a service, as root of a new mount namespace

confine() (
  enter "$1"
  # A private mount does not get the host's later mounts, in which links would work.
  mount --no-mtab --no-canonicalize --rbind --make-rprivate "$1" "$1" || exit
  forbid_links "$1"
)

while [ "$1" != -- ]; do
  # A single file has no links in it, and the backup reports a missing folder by itself.
  [ ! -d "$1" ] || confine "$1" || exit 125
  shift
done
shift
exec "$@"
