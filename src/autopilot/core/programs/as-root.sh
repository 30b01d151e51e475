# Runs a command as root for a host that is written sudo://USER@HOST. Unless root has Docker settings of its own,
# Docker gets the registry logins and plugins of the SSH user.
#
# Arguments: $0 is the home folder of the SSH user. The others are the command.
# Output: that of the command
# Runs: on the host of a service, as root

export SSH_LOGIN_HOME="$0"
docker=$SSH_LOGIN_HOME/.docker

if [ -d "$docker" ] && [ ! -e "$HOME/.docker/config.json" ]; then
  export DOCKER_CONFIG="$HOME/.docker/homelab-$SUDO_UID"
  # They are linked, because a build writes beside them.
  if [ ! -L "$DOCKER_CONFIG/contexts" ]; then
    mkdir -p "$DOCKER_CONFIG"
    ln -s "$docker/config.json" "$docker/cli-plugins" "$docker/contexts" "$DOCKER_CONFIG"
  fi 2>/dev/null
fi
exec "$@"
