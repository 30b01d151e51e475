#!/usr/bin/env bash
# Upgrades the packages of all containers. Stopped containers run only during their upgrade.
# Continues after a failure, and then exits with code 1. Needs root's SSH login to the nodes.
set -euo pipefail

exclude=${EXCLUDE:-} # optional: a VMID to skip

upgrade() {
  local vmid=$1 system command
  system=$(homelab proxmox lxc show "$vmid" --jq .config.ostype) || return
  case $system in
    debian | devuan | ubuntu)
      command='apt-get update --error-on=any &&
        DEBIAN_FRONTEND=noninteractive apt-get -y -o Dpkg::Options::=--force-confold dist-upgrade'
      ;;
    alpine) command='apk -U upgrade' ;;
    archlinux) command='pacman -Syu --noconfirm' ;;
    centos | fedora) command='dnf -y upgrade' ;;
    *)
      echo "container $vmid: no upgrade command for $system" >&2
      return 1
      ;;
  esac
  homelab proxmox lxc exec "$vmid" --no-stdin --shell -- "$command"
}

vmids=$(homelab proxmox lxc list -l "template=false${exclude:+,vmid!=$exclude}" --jq '.[].vmid')
failed=
for vmid in $vmids; do
  # `changed` is false if the container was already running.
  if ! started=$(homelab proxmox lxc start "$vmid" --jq .changed); then
    failed+=" $vmid"
  elif [[ $started == true ]]; then
    homelab proxmox lxc wait "$vmid" --for ip4 --timeout 1m && upgrade "$vmid" || failed+=" $vmid"
    homelab proxmox lxc shutdown "$vmid" --yes || failed+=" $vmid"
  else
    upgrade "$vmid" || failed+=" $vmid"
  fi
done

if [[ -n $failed ]]; then
  echo "failed containers:$failed" >&2
  exit 1
fi
