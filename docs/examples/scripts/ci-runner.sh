#!/usr/bin/env bash
# Creates a CI runner from a cloud image, and sets it up with your cloud-init file.
# A second run keeps the VM, and does not apply the file again.
set -euo pipefail

user_data=${1:?usage: ci-runner.sh CLOUD_INIT_FILE}
name=${VM_NAME:-runner}
image=${IMAGE:-https://cloud-images.ubuntu.com/noble/current/noble-server-cloudimg-amd64.img}

# Waits for cloud-init, and fails if it reports errors.
homelab proxmox vm create "$name" --image "$image" --user-data "$user_data" \
  --cores 4 --memory 4GiB --disk-size 40GiB --on-boot --start --if-not-exists
