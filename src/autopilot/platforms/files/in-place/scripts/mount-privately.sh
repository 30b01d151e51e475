# Keeps the current directory open through a mount in which no link and no device works.
#
# Arguments: the PREFIX of keep_open
# Variables: TEMPORARY
# Needs: forbid-links.sh, keep-open.sh
# Output: that of "keep_open mounted"
# Runs: on the host of a service, as root of a new mount namespace

set -e
mount --no-mtab --no-canonicalize --bind . "$TEMPORARY"
cd -P "$TEMPORARY"
forbid_links .
keep_open mounted "$@"
