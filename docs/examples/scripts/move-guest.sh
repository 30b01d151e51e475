#!/usr/bin/env bash
# Moves a VM or container from the current context to another one. The original is kept, but stays off.
# Your connections to both servers must work without the guest, so beware of a proxy, a VPN gateway or your only DNS.
set -euo pipefail
# After a signal, wait for the current command, and run no other.
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM

usage='usage: move-guest.sh GUEST TARGET_CONTEXT'
guest=${1:?$usage}
target=${2:?$usage}
backup_storage=${BACKUP_STORAGE:-local} # On the old server; not a Proxmox Backup Server.
disk_storage=${DISK_STORAGE:-}          # On the new server. Default: the storages with the same names.
bridge=${BRIDGE:-}                      # On the new server, for a guest without VLAN tags. Default: the same bridges.
target_node=${TARGET_NODE:-}            # If the new server is a cluster. Default: any node, so all are checked.
folder=${FOLDER:-.}                     # On this machine, with space for the archive.
node_access=${NODE_ACCESS:-no}          # With yes, the guest keeps options that give it access to the new node.
overcommit=${OVERCOMMIT:-no}            # With yes, restore although the data may fill a thin storage of the new server.

old() { homelab proxmox "$@"; }
new() { homelab --context "$target" proxmox "$@"; }
refuse() {
  echo "cannot move $guest: $1" >&2
  exit 8
}

if [[ $guest =~ ^[0-9]+$ ]]; then selector=vmid=$guest; else selector=name=$guest; fi
kind=$(old lxc list --selector "$selector" --jq 'if length > 0 then "lxc" else "vm" end')
facts=$(old "$kind" show "$guest" --jq '"\(.vmid) \(.status) \(.haState // "ignored") \(.config.onboot == true) \(.name)"')
read -r vmid status ha_state on_boot name <<<"$facts"

[[ $ha_state == ignored ]] || refuse 'HA manages it, and could start it again. Remove it from HA first.'

disks=$(old "$kind" disk list "$vmid" --jq '
  map(select(.kind == "bind" or .unused or .options.backup == false or (.kind == "mount" and .options.backup != true)))
  | map(.key) | join(", ")')
[[ -z $disks ]] || refuse "its backup would leave out $disks. Include or remove them first."

# Folders of the node can also be mounted with virtiofs or with raw LXC options.
mounts=$(old "$kind" config show "$vmid" --jq '
  .config | [(keys[] | select(startswith("virtiofs"))), (.lxc // "" | scan("lxc.mount.entry: /(?!dev/|proc/|sys/)\\S*"))]
  | join(", ")')
[[ -z $mounts ]] || refuse "its backup would leave out $mounts. Remove them first."

# The restore below runs with --yes, so the next two checks take the place of its question.
options=$(old "$kind" config show "$vmid" --jq '
  .config | [
    (keys[] | select(test("^(args|hookscript|(dev|hostpci|parallel|usb)[0-9]+)$"))),
    (del(.entrypoint) | to_entries[] | select(.value | tostring | startswith("/")) | .key),
    (select(.features // "" | test("^((nesting|keyctl)=[01],?)*$") | not) | "features"),
    (select(.rootfs and .unprivileged != true) | "privileged")
  ] | unique | join(", ")')
[[ -z $options || $node_access == yes ]] || refuse "it would get access to the new node ($options). To allow that, set NODE_ACCESS=yes."

# A CD-ROM drive is restored unchanged, even if its volume belongs to another guest on the new server.
drives=$(old "$kind" disk list "$vmid" --jq '
  map(select((.volume | startswith("/")) or (.kind == "cdrom" and (.volume | test("^(none|[^:]+:iso/[^/]+)$") | not))))
  | map(.key) | join(", ")')
[[ -z $drives || $node_access == yes ]] || refuse "it could get disks of the new node ($drives). To allow that, set NODE_ACCESS=yes."

for other_kind in vm lxc; do
  namesakes=$(new "$other_kind" list --selector "name=$name" --jq length)
  [[ $namesakes == 0 ]] || refuse "$target already has a guest named $name."
done

# Find out now what would stop the move once the guest is down.
nodes=${target_node:-$(new node list --jq '.[] | select(.status == "online") | .node')}
if [[ $kind == vm ]]; then content=images; else content=rootdir; fi
available=
for node in $nodes; do
  available+=$(new api get "/nodes/$node/storage" --data "content=$content" --jq '.[] | select(.active == 1) | .storage')$'\n'
done
needed=${disk_storage:-$(old "$kind" disk list "$vmid" --jq '.[] | select(.kind != "cdrom") | .storage // empty')}
for storage in $needed; do
  grep -qxF "$storage" <<<"$available" || refuse "$target has no storage $storage for its disks. Choose one with DISK_STORAGE."
done

if [[ -n $bridge ]]; then
  isolated=$(old "$kind" nic list "$vmid" --jq 'any(.vlan) or (map(.bridge) | unique | length > 1)')
  [[ $isolated == false ]] || refuse "BRIDGE would take it out of its VLAN, or join its networks. Create its bridges on $target instead."
fi

bridges=${bridge:-$(old "$kind" nic list "$vmid" --jq '.[].bridge // empty')}
# The hook script and custom cloud-init files are not in the backup.
snippets=$(old "$kind" config show "$vmid" --jq '.config | (.hookscript, .cicustom) // empty | scan("[^=,]+:snippets/[^,]+")')
for node in $nodes; do
  # Unlike `network list`, this includes VNets.
  available=$(new api get "/nodes/$node/network" --data type=any_bridge --jq '.[].iface')
  for wanted in $bridges; do
    grep -qxF -- "$wanted" <<<"$available" ||
      refuse "$target has no bridge $wanted on $node. Choose one with BRIDGE, or another node with TARGET_NODE."
  done
  while read -r wanted; do
    [[ -n $wanted ]] || continue
    available=$(new storage content "${wanted%%:*}" --node "$node" --type snippets --output name) ||
      refuse "it needs $wanted, but $target cannot list that storage on $node."
    grep -qxF -- "$wanted" <<<"$available" ||
      refuse "$target has no $wanted on $node. Copy it there with 'snippet upload', or remove it from hookscript or cicustom."
  done <<<"$snippets"
done

endpoints=$(homelab context show --jq '.endpoints[]' && homelab context show "$target" --jq '.endpoints[]')
addresses=$(old "$kind" show "$vmid" --jq '.ipAddresses[]?')
for address in $addresses; do
  [[ $endpoints != *"//$address:"* ]] || refuse "your login goes through it ($address). Log in to the node directly."
done

echo "Snapshots of $name stay behind: a backup has only the current state."

on_old="homelab ${HOMELAB_CONTEXT:+-c $HOMELAB_CONTEXT }proxmox $kind"
on_new="homelab -c $target proxmox $kind"
print_way_back() {
  echo 'The move did not finish. The original has all its data, and its start at boot is unchanged.'
  [[ -z ${new_vmid:-} ]] || echo "The copy may be running. Stop it first: $on_new stop $new_vmid"
  echo "Start the original, also before you repeat the move: $on_old start $vmid"
  [[ -z ${archive:-} ]] || echo "Before you repeat the move, delete: $archive ${upload:+$upload and any guest $name on $target}"
  [[ -z ${upload:-} || -n ${new_vmid:-} ]] || echo 'For --storage, set DISK_STORAGE. For --overcommit, set OVERCOMMIT=yes.'
}
print_handover() {
  echo "To make the copy start at boot instead of the original: $on_old config set $vmid onboot=no && $on_new config set $new_vmid onboot=yes"
}
trap 'print_way_back >&2' EXIT

# Shut down first, so that nothing is written after the backup.
old "$kind" shutdown "$vmid"
backup=$(old backup run "$vmid" --storage "$backup_storage" --jq .volume)
archive=$(old backup download "$backup" --to "$folder" --jq .path)
upload=$(new backup upload "$archive" ${target_node:+--node "$target_node"} --jq .volume)
[[ $overcommit == yes ]] || overcommit=
# There are no bind mounts, so --keep-mounts only keeps raw LXC options, such as ID maps.
new_vmid=$(new backup restore "$upload" --keep-identity --keep-mounts --no-on-boot --yes ${overcommit:+--overcommit} \
  ${disk_storage:+--storage "$disk_storage"} ${bridge:+--bridge "$bridge"} ${target_node:+--node "$target_node"} --jq .vmid)

# Both guests have the same addresses, so only one may start at boot: the original, until the copy runs.
if [[ $status == running ]]; then
  new "$kind" start "$new_vmid"
  new_status=$(new "$kind" show "$new_vmid" --jq .status)
  [[ $new_status == running ]] || refuse "its copy was started, but is now $new_status."
  if [[ $on_boot == true ]]; then
    trap '{ echo "$name runs on $target, but the move did not finish."; print_handover; } >&2' EXIT
    old "$kind" config set "$vmid" onboot=no
    new "$kind" config set "$new_vmid" onboot=yes
  fi
fi
trap - EXIT

echo "$name has VMID $new_vmid on $target. Once it works, delete the original, $archive and $upload."
# The audit exits with 10 until the guest has a backup on the new server.
new backup audit || [[ $? == 10 ]]
if [[ $status != running ]]; then
  echo "$name was not running, so it is off on both servers. To start it: $on_new start $new_vmid"
  [[ $on_boot == false ]] || print_handover
fi
