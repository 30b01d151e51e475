#!/usr/bin/env bash
# Creates three Talos controllers and three workers, ready for "talosctl apply-config".
# Every run first DELETES all VMs that have the cluster's name as a tag, with their disks.
set -euo pipefail

cluster=${CLUSTER:-talos-lab}
iso=${ISO:-metal-amd64.iso} # on a storage; from https://github.com/siderolabs/talos/releases
memory=${MEMORY:-2GiB}
vlan=${VLAN:-110}
first_vmid=${FIRST_VMID:-801}
mac_prefix=${MAC_PREFIX:-02:00:00:00:08} # fixed addresses keep your DHCP reservations valid

common=(--iso "$iso" --vlan "$vlan" --tag "$cluster" --cpu host --memory "$memory" --on-boot)

# Keep the old cluster if the image is missing.
homelab proxmox vm create "$cluster-check" "${common[@]}" --dry-run >/dev/null
homelab proxmox vm delete --selector "tag=$cluster" --if-exists --force --yes

for i in 1 2 3; do
  homelab proxmox vm create "$cluster-controller-$i" "${common[@]}" \
    --vmid $((first_vmid + i - 1)) --mac "$mac_prefix:0$i" \
    --disk 20GiB --startup order=1 --start
done

for i in 1 2 3; do
  homelab proxmox vm create "$cluster-worker-$i" "${common[@]}" \
    --vmid $((first_vmid + i + 2)) --mac "$mac_prefix:1$i" \
    --disk 20GiB --disk 50GiB --startup order=2 --start
done
