# Puts back the files that were set aside so that the volume for secrets could be mounted. They go to that volume, or to
# the root disk if it is missing. Running this again finishes an interrupted move.
#
# Arguments: none
# Variables: ASIDE, RENEW, TOKEN, VOLUME
# Output: "moved" if secrets have left the root disk, and then "mounted" if the volume is there
# Runs: in the autopilot's container, as root

set -e
if [ -d "$ASIDE" ]; then
  mkdir -p "$VOLUME"
  cp -a "$ASIDE/." "$VOLUME/"
  if mountpoint -q "$VOLUME" && [ -e "$ASIDE/$TOKEN" ]; then
    touch "$RENEW"
    echo moved
  fi
  sync -f "$VOLUME"
  rm -rf "$ASIDE"
fi
if mountpoint -q "$VOLUME"; then
  echo mounted
fi
