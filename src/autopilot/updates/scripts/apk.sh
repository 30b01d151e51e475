# Defines "list_updates", "simulate" and "install" for apk.
#
# Arguments: none
# Output: the functions print the sections that package-report.ts reads
# Runs: in a guest as root, or on a host as its login

list_updates() {
  echo '== updates'
  { apk -q --wait 600 update && apk version -l '<'; } 2>&1
  echo "== end $?"
}

simulate() {
  list_updates
}

install() {
  apk -q --wait 600 upgrade
}
