# Installs the guest agent if it is missing, and starts it, which its Debian package does not do. cloud-init's own
# "packages" would need a package mirror even where the agent is installed.
#
# Arguments: none
# Variables: AGENT_INSTALL_FAILED
# Output: that of the package manager, and AGENT_INSTALL_FAILED after a failure
# Runs: in a new VM during its first boot, as root

# has PROGRAM
has() {
  command -v "$1" >/dev/null
}

install_agent() {
  if has apt-get; then
    # needrestart could restart cloud-init, which runs this script.
    export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
    apt-get update
    apt-get -o DPkg::Lock::Timeout=300 install -y qemu-guest-agent
  elif has dnf; then
    dnf install -y qemu-guest-agent
  elif has zypper; then
    zypper --non-interactive install qemu-guest-agent
  elif has apk; then
    apk add --no-cache qemu-guest-agent
  elif has pacman; then
    pacman -Sy --noconfirm qemu-guest-agent
  else
    return 1
  fi
}

if ! has qemu-ga && ! install_agent; then
  echo "$AGENT_INSTALL_FAILED"
  exit 1
fi

if has systemctl; then
  systemctl start --no-block qemu-guest-agent
elif has rc-update; then
  rc-update add qemu-guest-agent default && rc-service qemu-guest-agent start
fi
