# Keeps the current directory open through a mount in which no link and no device works.
#
# Arguments: none
# Variables: TEMPORARY
# Needs: keep-open.sh
# Output: that of "keep_open mounted"
# Runs: on the host of a service, as root of a new mount namespace

set -e
mount --no-mtab --no-canonicalize --bind . "$TEMPORARY"
cd -P "$TEMPORARY"
mount --no-mtab -o remount,bind,nosymfollow,nodev "$PWD"
# Linux before 5.10 and old versions of mount ignore nosymfollow.
grep -q " $PWD [^ ]*nosymfollow" /proc/self/mountinfo
keep_open mounted
