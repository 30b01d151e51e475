#!/usr/bin/env bash
# Builds a Fedora CoreOS template with your hook script and Ignition file.
# Needs root's SSH login to the nodes, and a storage that accepts snippets.
set -euo pipefail

usage='usage: coreos-template.sh HOOK_SCRIPT IGNITION_FILE'
hook_file=${1:?$usage} # runs as root on the node when a clone starts or stops
ignition_file=${2:?$usage}
name=${VM_NAME:-coreos}
version=${VERSION:-44.20260707.3.1}
image=${IMAGE:-https://builds.coreos.fedoraproject.org/prod/streams/stable/builds/$version/x86_64/fedora-coreos-$version-proxmoxve.x86_64.qcow2.xz}

# Add --force to replace a file that you have edited since the last run.
hook=$(homelab proxmox snippet upload "$hook_file" --name "$name-hook.sh" --jq .volume)
ignition=$(homelab proxmox snippet upload "$ignition_file" --name "$name.ign" --jq .volume)

# CoreOS reads Ignition from the cloud-init drive, but only at its first boot. Do not start this VM.
homelab proxmox vm create "$name" --image "$image" --disk-size 16GiB \
  --cicustom "vendor=$ignition" --ip dhcp --no-upgrade \
  --set "hookscript=$hook" --if-not-exists
homelab proxmox vm template "$name" --yes
