#!/bin/sh
# Installs or upgrades the standalone binary of homelab on Linux or macOS.
# It goes to /usr/local/bin for root, and to ~/.local/bin for other users. Set HOMELAB_INSTALL_DIR for another folder.
set -eu

# The release workflow fills this in.
release_url='@RELEASE_URL@'

fail() {
  printf 'error: %s\n' "$1" >&2
  exit 1
}

has() {
  command -v "$1" >/dev/null 2>&1
}

# Sets `archive` to the release's file for this machine, and `unpacker` and `hasher` to the programs that it needs.
choose_archive() {
  alternative='Use the npm package, which runs on Node.js.'
  case $(uname -m) in
    x86_64 | amd64) processor=amd64 ;;
    aarch64 | arm64) processor=arm64 ;;
    *) fail "there is no standalone binary for $(uname -m) processors. $alternative" ;;
  esac
  case $(uname -s) in
    Linux)
      case $(ldd --version 2>&1) in
        *musl*) fail "the standalone binary needs glibc, and this system has musl. $alternative" ;;
      esac
      has sha256sum || fail 'verifying the download needs sha256sum. Install the package coreutils.'
      has xz || fail 'unpacking the download needs xz. Install the package xz-utils, or xz.'
      archive=homelab-linux-$processor.xz unpacker=xz hasher=sha256sum
      ;;
    Darwin) archive=homelab-darwin-$processor.gz unpacker=gzip hasher='shasum -a 256' ;;
    MINGW* | MSYS* | CYGWIN*) fail "this script is for Linux and macOS. Download $release_url/homelab.exe instead." ;;
    *) fail "there is no standalone binary for $(uname -s). $alternative" ;;
  esac
}

# Sets `folder` to the absolute path of the destination, and creates `stage` in it.
prepare_folder() {
  if [ -n "${HOMELAB_INSTALL_DIR:-}" ]; then
    folder=$HOMELAB_INSTALL_DIR
  elif [ "$(id -u)" = 0 ]; then
    folder=/usr/local/bin
  else
    folder=$HOME/.local/bin
  fi

  unwritable="cannot write to $folder. Set HOMELAB_INSTALL_DIR to another folder."
  mkdir -p -- "$folder" || fail "$unwritable"
  folder=$(CDPATH='' cd -- "$folder" && pwd) || fail "$unwritable"
  [ ! -d "$folder/homelab" ] || fail "$folder/homelab is a folder. Move it, or set HOMELAB_INSTALL_DIR."
  # /tmp may be small or mounted noexec, and only a rename within one file system is atomic.
  stage=$(mktemp -d "$folder/.homelab-install.XXXXXX") || fail "$unwritable"
  trap 'rm -rf "$stage"' EXIT
  trap 'exit 1' HUP INT TERM
}

# The option --https-only of wget does not apply to redirects, so the headers are checked before the file is used.
wget_over_https() {
  headers=$(wget -q -S -O "$1" "$2" 2>&1) || return
  if printf '%s\n' "$headers" | grep -i '^ *location:' | grep -qivE '^ *location: *(https://|/)'; then
    fail "$2 redirects to an address without HTTPS. Nothing was installed."
  fi
}

download() {
  if has curl; then
    curl --fail --silent --show-error --location --proto-redir =https --output "$stage/$1" "$release_url/$1"
  else
    wget_over_https "$stage/$1" "$release_url/$1"
  fi || fail "cannot download $release_url/$1 to $folder. Nothing was installed."
}

verify_archive() {
  checksum=$($hasher <"$stage/$archive")
  grep -qxF "${checksum%% *}  $archive" "$stage/SHA256SUMS" ||
    fail "the checksum of $archive does not match SHA256SUMS. Nothing was installed."
}

explain_crash() {
  # 132 is "Illegal instruction".
  if [ "$1" = 132 ] && [ "$processor" = amd64 ]; then
    fail "the binary needs a newer processor. In a VM, change the CPU type from kvm64 or qemu64 to x86-64-v2-AES or host,
then shut the VM down and start it. The npm package runs on every type. Nothing was installed."
  fi
  fail "the binary does not run in $folder on this machine. Nothing was installed."
}

install_binary() {
  "$unpacker" -dc "$stage/$archive" >"$stage/homelab" || fail "cannot unpack $archive in $folder. Nothing was installed."
  chmod 755 "$stage/homelab"
  # Standard input may be this script.
  version=$("$stage/homelab" --version </dev/null) || explain_crash $?
  # Unlike a copy, a rename also replaces a binary that is running.
  mv -f "$stage/homelab" "$folder/homelab"
  printf 'Installed %s as %s\n' "${version%% *}" "$folder/homelab"
}

check_path() {
  case :$PATH: in
    *":$folder:"* | *":$folder/:"*)
      found=$(command -v homelab)
      cmp -s "$found" "$folder/homelab" || printf 'warning: %s comes first on your PATH.\n' "$found" >&2
      ;;
    *)
      printf 'warning: %s is not on your PATH. Run this line, and add it to your shell profile:\n' "$folder" >&2
      printf '  %s\n' "export PATH=\"$folder:\$PATH\"" >&2
      ;;
  esac
}

# The shell reads this block to its end before it runs it, so a script that is cut off does nothing.
{
  case $release_url in
    @*) fail 'this install.sh does not belong to a published release. See docs/getting-started/install.md.' ;;
  esac
  choose_archive
  has curl || has wget || fail 'the download needs curl or wget. Install one of them.'
  prepare_folder
  printf 'Downloading %s\n' "$release_url/$archive"
  download SHA256SUMS
  download "$archive"
  verify_archive
  install_binary
  check_path
}
