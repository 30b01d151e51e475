#!/usr/bin/env bash
# Builds a stand-in for the Dockerfile's base image, because test/soak/image.soak.ts runs without a network.
# It is a minimal Debian in which the Dockerfile's packages are downloaded, but not installed.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
cd "$(dirname "$0")/../.."

archive=node_modules/.cache/base-image.tar
# Without root, the test does not run either.
if [ "$(id -u)" != 0 ] || [ "$archive" -nt Dockerfile ]; then exit 0; fi

root=$(mktemp -d)
trap 'rm -rf --one-file-system "$root"' EXIT
chmod 755 "$root"
read -ra packages < <(grep -oP -- '--no-install-recommends \K[^\\]+' Dockerfile)

unshare --mount debootstrap --variant=minbase trixie "$root" >/dev/null
chroot "$root" apt-get clean
chroot "$root" apt-get update -qq
chroot "$root" apt-get install -qq --download-only --no-install-recommends "${packages[@]}"
# If its proxy refuses the connection, `apt-get update` warns and keeps the package lists.
echo 'Acquire { http::Proxy "http://127.0.0.1:1"; Retries 0; };' >"$root/etc/apt/apt.conf.d/offline"

mkdir -p "$(dirname "$archive")"
tar --create --file "$archive.partial" --directory "$root" .
mv "$archive.partial" "$archive"
