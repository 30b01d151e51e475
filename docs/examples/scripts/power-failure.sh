#!/usr/bin/env bash
# Shuts down all guests and then all nodes, WITHOUT CONFIRMATION. Call it from your UPS software.
# Run it outside the cluster. High availability (HA) guests stay stopped until you start them again.
set -euo pipefail

last_node=${1:?usage: power-failure.sh NODE (the node that homelab connects to)}
grace=${GRACE:-60s} # guests that take longer are powered off

nodes=$(homelab proxmox node list -o name)

# The battery is running out, so continue after a failure. Each node stops its remaining guests itself.
for type in vm lxc; do
  homelab proxmox "$type" shutdown -l status=running --grace "$grace" --force --parallel 16 --timeout 5m --yes || true
done

# --force accepts the loss of quorum.
exit_code=0
for node in $nodes; do
  [[ $node != "$last_node" ]] || continue
  homelab proxmox node shutdown "$node" --force --timeout 3m --yes || exit_code=1
done
homelab proxmox node shutdown "$last_node" --force --timeout 3m --yes
exit "$exit_code"
