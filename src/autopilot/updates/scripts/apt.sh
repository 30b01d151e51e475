# Defines "list_updates", "simulate" and "install" for apt. Other code may put options of apt-get into "options".
#
# Arguments: none
# Variables: APT_UPGRADE
# Output: the functions print the sections that package-report.ts reads
# Runs: in a guest or on a node as root, or on a host as its login

# shellcheck disable=SC2086,SC2154 # "options", APT_UPGRADE and the lists of packages have any number of words.
export LC_ALL=C DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a

# patient COMMAND...: waits ten minutes for locks of other programs. By itself, apt-get waits only for that of dpkg.
patient() {
  late=$(($(date +%s) + 600))
  while true; do
    said=$("$@" 2>&1)
    code=$?
    test "$code" != 0 || break
    test "$(date +%s)" -lt "$late" || break
    case $said in
      *'dpkg: error processing'*) break ;;
      *'E: Could not get lock'* | *'by another process'*) sleep 5 ;;
      *) break ;;
    esac
  done
  printf '%s\n' "$said"
  return "$code"
}

# names HEADING: prints the packages that apt-get has listed below a heading.
names() {
  printf '%s\n' "$said" | sed -n "/^The following $1/,/^[^ ]/s/^ //p"
}

list_updates() {
  echo '== lists'
  patient apt-get -q $options update
  echo "== end $?"
  simulate
}

simulate() {
  echo '== packages'
  dpkg-query -W -f '${db:Status-Abbrev} ${Package} ${Version}\n' 2>/dev/null | grep -v '^\(ii\|.[cn]\) '
  echo '== updates'
  said=$(apt-get -q -s $options -f $APT_UPGRADE 2>&1)
  printf '%s\n' "$said" "== end $?"

  kept=$(names 'packages have been kept back')
  deferred=$(names 'upgrades have been deferred')
  set -- $kept $deferred
  test $# = 0 && return
  echo '== versions'
  apt-cache $options policy -- "$@"
  for name in $(echo $kept | cut -d ' ' -f 1-20); do
    echo "== why $name"
    apt-get -q -s $options install -- "$name" 2>&1 || true
  done
}

upgrade() {
  patient apt-get -q -y $options -o DPkg::Lock::Timeout=600 \
    -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "$@"
}

install() {
  # Ends what was interrupted. A package that fails here may have a repaired version, which is installed next.
  patient dpkg --force-confdef --force-confold --configure -a >/dev/null
  upgrade -f $APT_UPGRADE || return
  torn=$(dpkg-query -W -f '${db:Status-Abbrev} ${Package}\n' 2>/dev/null | sed -n 's/^..R //p')
  test -z "$torn" || upgrade --reinstall install $torn
}
