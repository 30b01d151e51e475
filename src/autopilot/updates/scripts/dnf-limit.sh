# Replaces the functions of dnf.sh with ones that see only some versions of packages.
#
# Arguments: none
# Variables: INCLUDED_PACKAGES
# Needs: dnf.sh
# Output: the functions print the sections that package-report.ts reads
# Runs: in a guest as root, or on a host as its login

limited() {
  dnf "--setopt=*.includepkgs=$INCLUDED_PACKAGES" --setopt=best=False "$@"
}

list_updates() {
  echo '== updates'
  limited --assumeno upgrade 2>&1
  echo "== end $?"
}

install() {
  limited -q -y upgrade
}
