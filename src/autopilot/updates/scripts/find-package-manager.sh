# Finds the package manager that updates this system.
#
# Arguments: none
# Output: one line with apt, dnf, apk or none, the boot ID, and `shares` if an NFS or SMB server listens
# Runs: in a guest as root

has() {
  test -x "$(command -v "$1")"
}

# OpenWrt and image-based systems have package managers too, but are updated as a whole.
if test -e /etc/openwrt_release || test -e /run/ostree-booted; then
  manager=none
elif has apt-get && has dpkg; then
  manager=apt
elif has dnf; then
  manager=dnf
elif has apk; then
  manager=apk
else
  manager=none
fi

# The ports 2049 and 445 in hexadecimal. The state 0A is LISTEN.
role=
if grep -qsE ':(0801|01BD) 0+:0000 0A ' /proc/net/tcp /proc/net/tcp6; then
  role=shares
fi

echo "$manager $(cat /proc/sys/kernel/random/boot_id 2>/dev/null) $role"
