# The initramfs of Ubuntu 26.04 brings the NIC up, so cloud-init cannot rename it to eth0. A first boot then waits two
# minutes and ignores a static address (canonical/cloud-init#6887, LP #2136392).
#
# Both remedies come from users' reports, and are untried on the real image, so neither can fail the build. The kernel
# arguments affect only the initramfs, which needs no network for a local disk. The initramfs is not rebuilt, and
# update-grub replaces its file only after a syntax check.
#
# Arguments: none
# Output: that of update-grub and netplan
# Runs: in a VM that becomes a template, as root

# Clones: keep the network down in the initramfs.
settings=/etc/default/grub.d/90-homelab-initramfs-network.cfg
cat >"$settings" <<'END'
GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX rd.systemd.mask=systemd-networkd.service rd.systemd.mask=systemd-networkd.socket"
END
update-grub || rm -f "$settings"

# This boot: apply a static address, which the installation of the agent needs. A DHCP lease already works.
if [ ! -e /sys/class/net/eth0 ] && ! grep -q 'dhcp4: true' /etc/netplan/50-cloud-init.yaml; then
  timeout 60 netplan apply
  /usr/lib/systemd/systemd-networkd-wait-online --interface=eth0:routable --timeout=30
fi
exit 0
