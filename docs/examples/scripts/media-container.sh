#!/usr/bin/env bash
# Creates a container for Jellyfin or Plex, with the node's GPU for transcoding.
# Needs root's SSH login to the node. An existing container keeps its settings.
set -euo pipefail

name=${CT_NAME:-media}
node=${CT_NODE:-pve1} # the node with the GPU
storage=${STORAGE:-local-lvm}
address=${ADDRESS:-192.0.2.50/24}
gateway=${GATEWAY:-192.0.2.1}
render_gid=${RENDER_GID:-104}  # the group "render" in the container
media_folder=${MEDIA_FOLDER:-} # optional: a folder of the node, to mount at /media

mounts=(--mount "$storage:55GiB,mp=/data,backup=no")
if [[ -n $media_folder ]]; then
  mounts+=(--mount "$media_folder,mp=/media")
fi

# Without this step, `create` would accept an older Debian 12 template that the node already has.
homelab proxmox template download debian-12 --node "$node" --if-not-exists

homelab proxmox lxc create "$name" debian-12 --node "$node" --storage "$storage" --memory 2GiB \
  --ip "$address" --gateway "$gateway" "${mounts[@]}" \
  --set "dev0=/dev/dri/renderD128,gid=$render_gid" --start --if-not-exists
