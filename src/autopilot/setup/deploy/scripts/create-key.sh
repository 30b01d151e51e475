# Creates the container's SSH key in the folder for secrets, unless it has one. If a renewal is due, the old key is set
# aside first. A key that an unfinished renewal has set aside is kept instead, because hosts may accept only that one.
#
# Arguments: the key's comment
# Variables: FALLBACK, PREVIOUS, RENEW
# Output: the public key
# Runs: in the autopilot's container, as root

folder=${PREVIOUS%/*}
key=$HOME/.ssh/id_ed25519

set -e
umask 077
mkdir -p "$HOME/.ssh" "$folder"
if [ -e "$RENEW" ]; then
  if [ -f "$key" ] && [ ! -e "$PREVIOUS" ]; then
    cp "$key" "$PREVIOUS.new"
    mv "$PREVIOUS.new" "$PREVIOUS"
  fi
  rm -f "$key" "$RENEW"
fi
if [ -e "$PREVIOUS" ] && [ ! -e "$FALLBACK" ]; then
  ln -sf "$PREVIOUS" "$FALLBACK"
fi
if [ ! -f "$key" ]; then
  rm -f "$folder/key"
  ssh-keygen -q -t ed25519 -N '' -C "$1" -f "$folder/key"
  ln -sf "$folder/key.pub" "$key.pub"
  ln -sf "$folder/key" "$key"
fi
cat "$key.pub"
