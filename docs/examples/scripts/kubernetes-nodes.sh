#!/usr/bin/env bash
# Makes seven full clones with consecutive VMIDs and static addresses, and leaves them stopped.
# Existing VMs are kept, so you can add a name at the end and run it again.
set -euo pipefail

template=${TEMPLATE:-ubuntu-24.04} # built from the cloud image if it is missing
vmid=${FIRST_VMID:-811}
subnet=${SUBNET:-192.0.2} # the first three numbers of your /24 network
host=${FIRST_HOST:-211}
gateway=${GATEWAY:-$subnet.1}
vlan=${VLAN:-} # e.g. 20
ssh_key=${SSH_KEY:-$HOME/.ssh/id_ed25519.pub}

for name in k8s-controller-{1..3} k8s-worker-{1..4}; do
  homelab proxmox vm create "$name" "$template" --vmid "$vmid" --disk-size 30GiB \
    --ip "$subnet.$host/24" --gateway "$gateway" ${vlan:+--vlan "$vlan"} \
    --ssh-key "$ssh_key" --if-not-exists
  vmid=$((vmid + 1))
  host=$((host + 1))
done
