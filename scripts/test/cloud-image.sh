#!/usr/bin/env bash
# Builds a stand-in for Debian's cloud image from this machine's apt sources, for test/system/cloud-init.
# The guest agent is not installed. It is in a package repository on the disk, because the test has no network.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
cd "$(dirname "$0")/../.."

cache=node_modules/.cache/cloud-image
if [ "$cache/disk.raw" -nt scripts/test/cloud-image.sh ]; then exit 0; fi

root=$(mktemp -d)
trap 'rm -rf --one-file-system "$root"' EXIT
chmod 755 "$root"
# shellcheck source=/dev/null # It is a file of the machine.
release=$(. /etc/os-release && echo "$VERSION_CODENAME")
mapfile -t sources < <(find /etc/apt/sources.list* -name sources.list -o -name debian.sources)
packages=linux-image-cloud-amd64,systemd-sysv,udev,dbus,netplan.io,cloud-init,openssh-server,sudo,locales,e2fsprogs

# shellcheck disable=SC2016 # mmdebstrap runs its hooks in a shell.
unshare --mount mmdebstrap --quiet --variant=apt --include="$packages" \
  --customize-hook='mkdir -p "$1/srv/packages/partial"' \
  --customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install -qq --download-only \
    -o Dir::Cache::Archives="$1/srv/packages" qemu-guest-agent' \
  "$release" "$root" "${sources[@]}"

(cd "$root/srv/packages" && apt-ftparchive packages . >Packages)
rm -f "$root"/etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/srv/packages ./' >"$root/etc/apt/sources.list"
# Without KVM, it takes long to generate a locale or an RSA key.
echo 'LANG=C.UTF-8' >"$root/etc/default/locale"
cat >"$root/etc/cloud/cloud.cfg.d/10-test.cfg" <<END
locale: C.UTF-8
ssh_genkeytypes: [ed25519]
apt: {preserve_sources_list: true}
END
rm -f "$root"/etc/ssh/ssh_host_* "$root/etc/hostname" "$root/etc/resolv.conf"
chroot "$root" systemctl --quiet enable systemd-networkd

mkdir -p "$cache"
cp "$root"/boot/vmlinuz-* "$cache/vmlinuz"
cp "$root"/boot/initrd.img-* "$cache/initrd"
mke2fs -q -F -t ext4 -d "$root" "$cache/disk.partial" 2G >/dev/null
mv "$cache/disk.partial" "$cache/disk.raw"
