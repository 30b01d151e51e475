#!/usr/bin/env bash
# Unpacks Docker, containerd, Compose and buildx from Debian unstable into a folder. They run on Debian 12 with its own runc.
# apt gets sources and lists of its own, so that the machine's stay unchanged.
#
#     scripts/test/current-docker.sh FOLDER
set -euo pipefail
target=$1

# shellcheck disable=SC2016 # apt-get expands this.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
if [ -z "$mirror" ]; then
  echo 'This machine uses no Debian mirror.' >&2
  exit 1
fi

mkdir -p "$(dirname "$target")"
work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial root
touch status
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror unstable main" >sources.list

options=(
  -qq
  -o "Dir::Etc::SourceList=$work/sources.list"
  -o Dir::Etc::SourceParts=-
  -o "Dir::State::Lists=$work/lists"
  -o "Dir::State::Status=$work/status"
  -o "Dir::Cache=$work"
  -o "APT::Sandbox::User=$(id -un)"
)
apt-get "${options[@]}" update
apt-get "${options[@]}" download docker.io docker-cli containerd docker-buildx docker-compose
for package in *.deb; do
  dpkg-deb --extract "$package" root
done

# One day, these programs may need a newer C library than this machine has.
for program in sbin/dockerd bin/docker bin/containerd bin/docker-compose; do
  "root/usr/$program" --version
done
mv root/usr "$target"
