#!/usr/bin/env bash
# Keeps one VM for each pull request. Run `up` on every push, and `down` when the request is closed.
# `up` prints the lines address=ADDRESS and new=true or new=false, which you can append to $GITHUB_OUTPUT.
set -euo pipefail

action=${1:-}
number=${2:-}
prefix=${VM_PREFIX-preview}
template=${TEMPLATE:-ubuntu-22.04}

if [[ ! $action =~ ^(up|down)$ || ! $number =~ ^[1-9][0-9]*$ ]]; then
  echo 'usage: preview-vm.sh up|down NUMBER' >&2
  exit 2
fi
name=${prefix:?VM_PREFIX is empty}-$number
vmid=$((70000 + number))

if [[ $action == up ]]; then
  is_new=$(homelab proxmox vm create "$name" "$template" --vmid "$vmid" --if-not-exists --jq .changed)
  homelab proxmox vm start "$name" --wait-for ip4 >&2
  address=$(homelab proxmox vm ip "$name")
  echo "address=$address"
  echo "new=$is_new"
else
  # Both the name and the VMID must match, which protects unrelated VMs.
  homelab proxmox vm delete -l "name=$name,vmid=$vmid" --if-exists --force --yes
fi
