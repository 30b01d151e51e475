#!/usr/bin/env bash
# Creates and starts a Home Assistant OS VM. An existing VM keeps its settings.
# A USB stick needs root's SSH login to the node.
set -euo pipefail

name=${VM_NAME:-haos}
version=${VERSION:-16.2}
image=${IMAGE:-https://github.com/home-assistant/operating-system/releases/download/$version/haos_ova-$version.qcow2.xz}
usb=${USB_ID:-}       # vendor and product of a Zigbee or Z-Wave stick, e.g. 10c4:ea60
node=${VM_NODE:-auto} # in a cluster, name the node that has the stick

# The image needs UEFI without Secure Boot, and includes the guest agent.
homelab proxmox vm create "$name" --image "$image" --node "$node" \
  --firmware uefi --agent --memory 2GiB --disk-size 32GiB \
  ${usb:+--set "usb0=host=$usb"} --on-boot --start --if-not-exists
