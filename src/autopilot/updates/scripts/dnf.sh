# Defines "list_updates", "simulate" and "install" for dnf.
#
# Arguments: none
# Output: the functions print the sections that package-report.ts reads. "== updates" has those that dnf would install.
#   "== all" also has version-locked and excluded packages.
# Runs: in a guest as root, or on a host as its login

export LC_ALL=C

list_updates() {
  echo '== updates'
  dnf --refresh --assumeno upgrade 2>&1
  echo "== end $?"
  echo '== all'
  # Exit code 100 means that there are updates. dnf 5 rejects the options of dnf 4.
  dnf -q -C --disableexcludes=all --disableplugin=versionlock check-update 2>/dev/null ||
    test $? = 100 ||
    dnf -q -C '--setopt=disable_excludes=*' check-update 2>/dev/null
  echo '== security'
  dnf -q -C check-update --security 2>/dev/null || true
}

simulate() {
  list_updates
}

install() {
  dnf -q -y upgrade
}
