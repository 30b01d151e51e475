# Exits with 0 if the system needs a reboot to complete its updates.
#
# Arguments: none
# Variables: ASKS_DNF, HAS_OWN_KERNEL
# Output: none
# Runs: in a guest or on a node as root, or on a host as its login

test -e /run/reboot-required && exit

# Without the plugin, dnf 4 has the same exit code as for a needed reboot.
test "$ASKS_DNF" = true && LC_ALL=C dnf -q needs-restarting -r 2>/dev/null | grep -q '^Reboot is required' && exit

test "$HAS_OWN_KERNEL" = true || exit 1
running=$(uname -r)
pinned=$(cat /etc/kernel/next-boot-pin /etc/kernel/proxmox-boot-pin 2>/dev/null | head -n 1)
if [ -n "$pinned" ]; then
  test "$pinned" != "$running"
  exit
fi

# shellcheck disable=SC2012 # The names of kernels are plain words.
installed=$(ls /boot 2>/dev/null | sed -n 's/^vmlinuz-//p')

# Alpine names a kernel only by its flavor, and an update deletes the modules of the old version.
if echo "$installed" | grep -qxF -e "${running##*-}"; then
  test -d /lib/modules && test ! -d "/lib/modules/$running"
  exit
fi

# Otherwise the kernel comes from elsewhere, as in a container, and a reboot would not change it.
echo "$installed" | grep -qxF -e "$running" || exit 1

# Flavors of one version, such as rpi-v8 and rpi-2712, are equally new.
versions() { sed -n 's/[-.][A-Za-z].*//; /^[0-9]/p'; }
test "$(echo "$installed" | versions | sort -V | tail -n 1)" != "$(echo "$running" | versions)"
