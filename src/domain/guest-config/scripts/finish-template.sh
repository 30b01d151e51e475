# Defines "finish" for a template. It removes what identifies this machine or its network, and cloud-init's copies of
# the seed. Clones generate their own.
#
# Arguments: none
# Needs: the function "set_status" of report-status.sh
# Output: none
# Runs: in a VM that becomes a template, as root

reset_identity() {
  set -e
  cloud-init clean --logs
  rm -f /etc/ssh/ssh_host_* /var/lib/dbus/machine-id /var/lib/systemd/credential.secret
  rm -f /etc/netplan/50-cloud-init.yaml /etc/network/interfaces.d/50-cloud-init* /etc/systemd/network/10-cloud-init-*
  rm -f /etc/NetworkManager/system-connections/cloud-init-* /var/lib/NetworkManager/secret_key
  rm -f /var/lib/dhcp/*.leases /var/lib/wicked/*.xml
  rm -f /var/lib/dhcpcd/duid /var/lib/dhcpcd/secret /var/lib/dhcpcd/*.lease

  # Otherwise systemd writes the random seed and the journal again during the shutdown.
  systemctl stop systemd-random-seed 2>/dev/null || true
  journalctl --relinquish-var 2>/dev/null || true
  rm -rf /var/lib/systemd/random-seed /var/log/journal/*
  if [ -e /etc/machine-id ]; then
    : >/etc/machine-id
  fi
  sync

  # Clones could read the deleted user data from free blocks. Not every storage can discard them.
  fstrim -a 2>/dev/null || fstrim / 2>/dev/null || true
}

finish() {
  output=$(reset_identity 2>&1)
  # shellcheck disable=SC2181 # As the condition of an "if", the function would ignore "set -e".
  if [ $? = 0 ]; then
    set_status 'done'
  else
    set_status cleanup-failed "$output"
  fi
}
