#!/usr/bin/env bash
# Takes a snapshot of each VM with its memory, and deletes old automatic snapshots. Run it from cron.
set -euo pipefail

: "${1:?usage: rotate-snapshots.sh VM...}"
max_age=${MAX_AGE:-7d}

# A name with {date} or {time} marks the snapshot as automatic. `prune` keeps manual snapshots.
homelab proxmox snapshot create "$@" --name 'auto-{date}-{time}' --ram
homelab proxmox snapshot prune "$@" --older-than "$max_age" --yes
