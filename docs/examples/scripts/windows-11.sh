#!/usr/bin/env bash
# Prepares a VM for an unattended installation of Windows 11, and leaves it stopped.
# Each ISO image can be a file name on a storage, a local path or a URL.
set -euo pipefail

usage='usage: windows-11.sh INSTALLER_ISO ANSWER_ISO'
installer=${1:?$usage} # from https://www.microsoft.com/software-download/windows11
answers=${2:?$usage}   # contains autounattend.xml
drivers=${DRIVERS:-https://fedorapeople.org/groups/virt/virtio-win/direct-downloads/stable-virtio/virtio-win.iso}
name=${VM_NAME:-windows-11}
bridge=${BRIDGE:-vmbr0}

# --os-type win11 adds UEFI with Secure Boot, a TPM 2.0 and a 64 GiB disk.
homelab proxmox vm create "$name" --os-type win11 \
  --iso "$installer" --cdrom "$answers" --cdrom "$drivers" \
  --cpu host --cores 4 --memory 8GiB --net "$bridge,firewall" --if-not-exists
