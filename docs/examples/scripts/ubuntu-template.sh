#!/usr/bin/env bash
# Builds an Ubuntu template with the guest agent and the packages of your cloud-init file.
# An existing template with this name is kept.
set -euo pipefail

user_data=${1:?usage: ubuntu-template.sh CLOUD_INIT_FILE}
name=${VM_NAME:-ubuntu-base}
vmid=${VMID:-8200}
image=${IMAGE:-ubuntu-24.04} # see: homelab proxmox template catalog
user=${VM_USER:-ops}
ssh_key=${SSH_KEY:-$HOME/.ssh/id_ed25519.pub}

# The image boots once to install the agent and apply the file. Clones use DHCP, and Secure Boot is off.
homelab proxmox template build "$image" --name "$name" --vmid "$vmid" \
  --firmware uefi --memory 1GiB --disk-size 8GiB \
  --user "$user" --ssh-key "$ssh_key" --user-data "$user_data" --if-not-exists
