# Adds or replaces the autopilot's SSH key in authorized_keys, and installs the gate that limits what the key can run.
#
# Arguments: the key's comment, the folder of the gate, the line to add, the line to add instead on a node with a gate,
#   the gate's file name and its source code, which are empty for a key without a gate, and the line for other nodes.
# Variables: IS_NODE
# Needs: remove-old-keys.sh
# Output: IS_NODE if a host without a gate turns out to be a node, and then the host keys
# Runs: on a node or a host that the autopilot logs in to, as the SSH user, which is often root

comment=$1 folder=$2 line=$3 line_beside_gate=$4 gate_name=$5 gate_source=$6 line_on_node=$7

umask 077
mkdir -p ~/.ssh || exit 1
cd ~/.ssh || exit 1
touch authorized_keys || exit 1

if [ -n "$gate_name" ]; then
  mkdir -p "$folder" || exit 1
  printf %s "$gate_source" >"$folder/new" || exit 1
  mv "$folder/new" "$folder/$gate_name" || exit 1
  for file in "$folder"/*; do
    [ "$file" = "$folder/$gate_name" ] || rm -f "$file"
  done
elif [ -d "$folder" ] || [ authorized_keys -ef /etc/pve/priv/authorized_keys ]; then
  echo "$IS_NODE"
  line=$line_on_node
  [ ! -d "$folder" ] || line=$line_beside_gate
fi

remove_old_keys "$comment" "$line"
if ! grep -qxF "$line" authorized_keys; then
  [ -z "$(tail -c 1 authorized_keys)" ] || echo >>authorized_keys
  printf '%s\n' "$line" >>authorized_keys || exit 1
fi
cat /etc/ssh/ssh_host_*_key.pub
