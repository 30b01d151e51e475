#!/bin/sh
# Creates a VM, takes a snapshot, runs a test in it, backs it up and deletes it.
# You can run it again after a failed or cancelled run.
set -eu

name=${VM_NAME:-ci-test} # a VM with this name is deleted
template=${VM_TEMPLATE:-ubuntu-22.04}
pool=${VM_POOL:-}           # an existing pool, in which a scheduled cleanup finds the VMs of cancelled runs
storage=${BACKUP_STORAGE:-} # chosen automatically if empty

trap 'homelab proxmox vm delete "$name" --if-exists --force --yes' EXIT

homelab proxmox vm create "$name" "$template" --tag ci ${pool:+--pool "$pool"} --if-not-exists --start
# The first boot upgrades all packages. An earlier snapshot would contain half of that upgrade.
homelab proxmox vm wait "$name" --for ip4 --for cloud-init --timeout 30m
homelab proxmox snapshot create "$name" clean --if-not-exists

# Replace this with your tests. `exec` passes standard input to the guest, and waits for its end.
homelab proxmox vm exec "$name" -- hostname </dev/null

task=$(homelab proxmox backup run "$name" ${storage:+--storage "$storage"} --no-wait)
homelab proxmox task wait "$task"
