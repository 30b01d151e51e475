#!/bin/sh
# Creates a VM, takes a snapshot, runs a test in it and backs it up. Then it deletes the VM and its own backups.
# You can run it again after a failed or cancelled run.
set -eu

name=${VM_NAME:-ci-test} # a VM with this name is deleted
template=${VM_TEMPLATE:-ubuntu-22.04}
pool=${VM_POOL:-}           # an existing pool, to which the token can be limited
vmids=${VM_IDS:-}           # a range that only pipelines use, such as 8000-8099
storage=${BACKUP_STORAGE:-} # chosen automatically if empty

# A deleted guest may have left backups with the same VMID. Only those with these notes are ours.
notes="temporary backup of $name, made by test-vm.sh"
task=

delete_backups() {
  # After an interruption, the backup may still be running.
  if [ -n "$task" ]; then homelab proxmox task wait "$task" || true; fi
  volumes=$(homelab proxmox backup list -l "name=$name" ${storage:+--storage "$storage"} \
    --jq ".[] | select(.notes == \"$notes\") | .volume") || return
  for volume in $volumes; do homelab proxmox backup delete "$volume" --yes || return; done
}

clean_up() {
  status=$?
  # The backups go first: a token for a pool loses its access to them with the VM.
  delete_backups || status=$?
  homelab proxmox vm delete -l "${pool:+pool=$pool,}name=$name" --if-exists --force --yes || status=$?
  exit "$status"
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

homelab proxmox vm create "$name" "$template" --tag ci ${pool:+--pool "$pool"} ${vmids:+--vmid "$vmids"} \
  --if-not-exists --start
# The first boot upgrades all packages. An earlier snapshot would contain half of that upgrade.
homelab proxmox vm wait "$name" --for ip4 --for cloud-init --timeout 30m
homelab proxmox snapshot create "$name" clean --if-not-exists

# Replace this with your tests. `exec` passes standard input to the guest, and waits for its end.
homelab proxmox vm exec "$name" -- hostname </dev/null

task=$(homelab proxmox backup run "$name" ${storage:+--storage "$storage"} --notes "$notes" --no-prune --no-wait)
homelab proxmox task wait "$task"
task=
