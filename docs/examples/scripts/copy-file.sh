#!/usr/bin/env bash
# Copies a local file into a folder of a VM, and creates the folder if necessary.
# The VM needs the guest agent, but no network. The limit is 16 MiB.
set -euo pipefail

usage='usage: copy-file.sh VM FILE FOLDER'
vm=${1:?$usage}
file=${2:?$usage}
folder=${3:?$usage}

# With a trailing slash, the file keeps its name.
homelab proxmox vm file push "$vm" "$file" "${folder%/}/" --parents
