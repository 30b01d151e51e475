# Keeps the current directory open through a mount in which no link and no device works.
#
# Arguments: the PREFIX of keep_open
# Variables: TEMPORARY
# Needs: forbid-links.sh, keep-open.sh
# Output: that of keep_open
# Runs: on the host of a service, as root of a new mount namespace

set -e
# The mounts below are left out if possible, because this would keep their disks in use. In a user namespace, as in an
# unprivileged container, the kernel refuses that.
bind_privately --bind . "$TEMPORARY" 2>/dev/null || bind_privately --rbind . "$TEMPORARY"
cd -P "$TEMPORARY"
forbid_links "$PWD"
keep_open '' "$@"
