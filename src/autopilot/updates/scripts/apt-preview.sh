# Makes apt-get download package lists into a temporary folder, so that a preview changes nothing on the host.
#
# Arguments: none
# Output: none. It sets "options" for apt.sh.
# Runs: in a guest or on a node as root, or on a host as its login

lists=$(mktemp -d /var/tmp/homelab-XXXXXX) || exit
trap 'rm -rf "$lists"' EXIT

known=
eval "$(apt-config shell known Dir::State::lists/d)"
chmod 755 "$lists"
test -z "$known" || cp -a "$known/." "$lists"

# shellcheck disable=SC2034 # apt.sh reads it.
options="-o Dir::State::lists=$lists -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache="
