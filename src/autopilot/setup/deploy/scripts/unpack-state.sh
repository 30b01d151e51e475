# Brings back the state, the signing key and the dashboard's tokens that deploy --remove has saved. The state gets its
# name last, so that a partly unpacked one is never used, and the next run tries again.
#
# Arguments: the archive, the state folder, the config folder
# Output: none
# Runs: in the autopilot's container, as root

archive=$1 state=$2 config=$3
new=$state.new
key=$new$config/secrets/backup-key

set -e
rm -rf "$new"
mkdir -p "$new"
tar -C "$new" -xzf "$archive"

# shellcheck disable=SC2174 # The secrets are in the last folder.
mkdir -p -m 700 "$config/secrets"
if [ -e "$key" ]; then
  cp -p "$key" "$config/secrets/"
fi

if [ -d "$new$config-dashboard" ]; then
  cp -a "$new$config-dashboard" "${config%/*}/"
fi

mv "$new$state" "$state"
rm -r "$new" "$archive"
