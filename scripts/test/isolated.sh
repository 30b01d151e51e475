#!/usr/bin/env bash
# Runs a command in an empty network namespace, so that nothing can leave this machine.
#
#     scripts/test/isolated.sh npm run test:long
#     scripts/test/isolated.sh --minimal npm test
#
# --minimal imitates a fresh machine: the PATH has only Node and the programs of a base Debian system. It also fails if
# any program tried to reach an address beyond loopback, including programs that test/network-guard cannot see.
# The PATH also keeps bzip2, xz and zstd, with which the integration tests unpack images.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin

if [ "${1-}" != --inside ]; then
  if command -v ip >/dev/null && unshare --net true 2>/dev/null; then
    # shellcheck disable=SC2016 # The inner shell expands these.
    exec unshare --net bash -c 'ip link set lo up && exec "$0" --inside yes "$@"' "$0" "$@"
  fi
  echo 'Cannot create a network namespace (needs root and iproute2). Running without one.' >&2
  exec "$0" --inside no "$@"
fi
has_namespace=$2
# No test needs these certificates, and parsing them triples the start-up time of every Node process.
unset NODE_EXTRA_CA_CERTS
shift 2
[ "$1" = --minimal ] || exec "$@"
shift

base_programs() {
  dpkg-query --show --showformat='${binary:Package} ${Essential} ${Priority}\n' |
    awk '$2 == "yes" || $NF == "required" { print $1 }' |
    xargs dpkg-query --listfiles | grep -E '^(/usr)?/s?bin/[^/]+$'
  # These are links that Debian's alternatives system creates, so no package lists them.
  command -v awk which
}

# The kernel counts every connection and packet for which the namespace has no route.
unroutable_attempts() {
  awk '$1 == "Ip:" && column { sum += $column }
       $1 == "Ip:" && !column { for (i = 1; i <= NF; i++) if ($i == "OutNoRoutes") column = i }
       $1 == "Ip6OutNoRoutes" { sum += $2 }
       END { print sum + 0 }' /proc/net/snmp*
}

minimal_path=$PATH
if command -v dpkg-query >/dev/null; then
  minimal_path=$(mktemp -d)
  trap 'rm -rf "$minimal_path"' EXIT
  chmod 755 "$minimal_path"
  {
    base_programs
    node --print process.execPath
    command -v npm npx bzip2 xz zstd
  } |
    while read -r program; do ln -sf "$program" "$minimal_path"; done
else
  echo 'This is not a Debian system. Running with the whole PATH.' >&2
fi

# npm would otherwise ask its registry for a newer version.
PATH=$minimal_path npm_config_update_notifier=false "$@"

if [ "$has_namespace" = yes ] && [ "$(unroutable_attempts)" != 0 ]; then
  echo "ERROR: programs made $(unroutable_attempts) attempts to reach an address beyond loopback." >&2
  exit 1
fi
