#!/usr/bin/env bash
# Creates an OpenWrt router. It serves DHCP on the LAN bridge as soon as the script ends.
# With an API token, the console needs Proxmox VE 9.
set -euo pipefail

name=${VM_NAME:-openwrt}
version=${VERSION:-24.10.2}
image=${IMAGE:-https://downloads.openwrt.org/releases/$version/targets/x86/64/openwrt-$version-x86-64-generic-ext4-combined.img.gz}
address=${LAN_ADDRESS:-198.51.100.1/24}
lan=${LAN_BRIDGE:-vmbr1}
wan=${WAN_BRIDGE:-vmbr0}
silence=${BOOT_SILENCE:-30s} # the boot is over when the console is silent for this long

# No network at first: OpenWrt's default address may be that of your current router.
homelab proxmox vm create "$name" --image "$image" --net none \
  --memory 256MiB --disk-size 1GiB --on-boot --if-not-exists

interfaces=$(homelab proxmox vm nic list "$name" --jq length)
if [[ $interfaces == 0 ]]; then
  homelab proxmox vm start "$name"
  homelab proxmox vm console "$name" --stdin --linger "$silence" </dev/null
  # Enter opens the shell.
  echo | homelab proxmox vm console "$name" --stdin
  screen=$(
    homelab proxmox vm console "$name" --stdin <<EOF
uci set network.wan=interface
uci set network.wan.device=eth1
uci set network.wan.proto=dhcp
uci set network.lan.ipaddr=$address
uci commit network && uci show network.lan.ipaddr
EOF
  )
  # A console has no exit codes, so check the answer.
  if [[ $screen != *"ipaddr='$address'"* ]]; then
    echo "OpenWrt did not confirm the address. Check: homelab proxmox vm console $name" >&2
    exit 1
  fi
  homelab proxmox vm shutdown "$name"
fi

homelab proxmox vm nic add "$name" "bridge=$lan" --slot net0 --if-not-exists
homelab proxmox vm nic add "$name" "bridge=$wan" --slot net1 --if-not-exists
homelab proxmox vm start "$name"
