#!/usr/bin/env bash
# Runs an executable script in a new container with Docker, and exits with the script's exit code.
# Needs root's SSH login to the node.
set -euo pipefail

check=${1:?usage: throwaway-docker.sh SCRIPT}
template=${TEMPLATE:-debian-12}
name=docker-test-$(date +%s)-$RANDOM

# Delete the container at the end, also after a failure.
trap 'homelab proxmox lxc delete "$name" --if-exists --force --yes' EXIT

# New containers are unprivileged and allow nesting. Docker also needs keyctl.
homelab proxmox lxc create "$name" "$template" --feature keyctl --memory 2GiB --start --wait-for ip4
homelab proxmox lxc exec "$name" --no-stdin --shell -- 'apt-get update && apt-get install -y docker.io'
homelab proxmox lxc file push "$name" "$check" /root/check

homelab proxmox lxc reboot "$name" --yes
homelab proxmox lxc wait "$name" --for ip4
homelab proxmox lxc exec "$name" --no-stdin -- /root/check
