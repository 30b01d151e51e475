# Removes the autopilot's SSH key and its gate.
#
# Arguments: the key's comment, the folder of the gate
# Needs: remove-old-keys.sh
# Output: none
# Runs: on a node or a host that the autopilot logs in to, as the SSH user, which is often root

comment=$1 folder=$2

cd ~/.ssh 2>/dev/null || exit 0
rm -rf "./$folder"
rmdir "${folder%/*}" 2>/dev/null
[ -f authorized_keys ] || exit 0
remove_old_keys "$comment" ''
