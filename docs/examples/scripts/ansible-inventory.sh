#!/usr/bin/env bash
# Prints the running VMs as an Ansible inventory. VMs without an address are named on stderr.
# Save the output as hosts.yaml, or let Ansible run the script: ansible -i ansible-inventory.sh all -m ping
set -euo pipefail

user=${SSH_USER:-root}

homelab proxmox inventory -l type=qemu,status=running --user "$user" "$@"
