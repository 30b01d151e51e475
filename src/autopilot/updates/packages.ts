import {shellLine} from '../../domain/text/shell-words.js'
import type {AvailableUpdate, PackageManager} from '../core/settings/update.js'

/** Scripts for a package manager. They are run by `sh` as root. */
interface Packages {
  /**
   * Shell code that defines the functions `list_updates` and `install`. The first prints the available updates for
   * `package-report.ts` to parse. `install` finishes any interrupted installation, and then installs the updates
   * without prompting. It keeps configuration files that the user changed.
   */
  readonly functions: string
  /** Returns extra shell code that limits the update check and the installation to the given package versions. */
  limit(allowed: readonly AvailableUpdate[]): string
  /** Shell command that exits with 0 if the system needs a reboot. */
  readonly needsRestart: string
  /** Path of the package manager's log file. */
  readonly log?: string
}

/**
 * Matches safe package names and versions. They come from the guest, and must not be interpreted as patterns or
 * options.
 */
const PLAIN_WORD = /^\w[\w.+:~^-]*$/

/**
 * Returns the name and target version of each package to install. A half-installed package that has no update keeps its
 * current version.
 */
function versionsOf(updates: readonly AvailableUpdate[]): {readonly name: string; readonly version: string}[] {
  return updates
    .map(({available, installed, name}) => ({name, version: available ?? installed ?? ''}))
    .filter(({name, version}) => PLAIN_WORD.test(name) && PLAIN_WORD.test(version))
}

/**
 * Returns shell code that limits apt to the given package versions. It pins each of them, and adds a final pin that
 * blocks everything else. apt keeps back any package that depends on a blocked version.
 */
function aptLimit(allowed: readonly AvailableUpdate[]): string {
  const words = versionsOf(allowed).flatMap(({name, version}) => [name, version, '990'])
  return `pins=$(mktemp) || exit
trap 'rm -f "$pins"' EXIT
printf 'Package: %s\\nPin: version %s\\nPin-Priority: %s\\n\\n' ${shellLine([...words, '*:any', '*', '-1'])} >"$pins" || exit
options="-o Dir::Etc::preferences=$pins"
list_updates() { simulate; }`
}

function dnfLimit(allowed: readonly AvailableUpdate[]): string {
  // dnf treats an empty `includepkgs` as "all packages", so pass a dummy package name if none is allowed.
  const names = versionsOf(allowed).map(({name, version}) => `${name}-${version}`)
  const only = `--setopt=*.includepkgs=${names.join(',') || 'homelab-nothing'}`
  return `limited() { dnf ${shellLine([only])} --setopt=best=False "$@"; }
list_updates() {
  echo '== updates'
  limited --assumeno upgrade 2>&1
  echo "== end $?"
}
install() { limited -q -y upgrade; }`
}

const apt = (upgrade: string, needsRestart: string): Packages => ({
  functions: `export LC_ALL=C DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a
# Waits ten minutes for locks of other programs. By itself, apt-get waits only for that of dpkg.
patient() {
  late=$(($(date +%s) + 600))
  while said=$("$@" 2>&1); code=$?; test $code != 0 && test "$(date +%s)" -lt $late; do
    case $said in
      *'dpkg: error processing'*) break ;;
      *'E: Could not get lock'* | *'by another process'*) sleep 5 ;;
      *) break ;;
    esac
  done
  printf '%s\\n' "$said"
  return $code
}
names() { printf '%s\\n' "$said" | sed -n "/^The following $1/,/^[^ ]/s/^ //p"; }
list_updates() {
  echo '== lists'
  patient apt-get -q $options update
  echo "== end $?"
  simulate
}
simulate() {
  echo '== packages'
  dpkg-query -W -f '\${db:Status-Abbrev} \${Package} \${Version}\\n' 2>/dev/null | grep -v '^\\(ii\\|.[cn]\\) '
  echo '== updates'
  said=$(apt-get -q -s $options -f ${upgrade} 2>&1)
  printf '%s\\n' "$said" "== end $?"
  kept=$(names 'packages have been kept back')
  set -- $kept $(names 'upgrades have been deferred')
  test $# = 0 && return
  echo '== versions'
  apt-cache $options policy -- "$@"
  for name in $(echo $kept | cut -d ' ' -f 1-20); do
    echo "== why $name"
    apt-get -q -s $options install -- "$name" 2>&1 || true
  done
}
upgrade() {
  patient apt-get -q -y $options -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "$@"
}
install() {
  # Ends what was interrupted. A package that fails here may have a repaired version, which is installed next.
  patient dpkg --force-confdef --force-confold --configure -a >/dev/null
  upgrade -f ${upgrade} || return
  torn=$(dpkg-query -W -f '\${db:Status-Abbrev} \${Package}\\n' 2>/dev/null | sed -n 's/^..R //p')
  test -z "$torn" || upgrade --reinstall install $torn
}`,
  limit: aptLimit,
  needsRestart,
  log: '/var/log/apt/term.log',
})

/**
 * Shell code that makes apt-get download package lists into a temporary folder, so that a preview changes nothing on
 * the host.
 */
export const APT_PREVIEW = `lists=$(mktemp -d /var/tmp/homelab-XXXXXX) || exit
trap 'rm -rf "$lists"' EXIT
eval "$(apt-config shell known Dir::State::lists/d)"
chmod 755 "$lists"
test -z "$known" || cp -a "$known/." "$lists"
options="-o Dir::State::lists=$lists -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache="`

export const PACKAGES: Readonly<Record<PackageManager | 'dist-upgrade', Packages>> = {
  // Never let apt remove packages during an update, not even to repair dependencies.
  apt: apt('--no-remove --with-new-pkgs upgrade', 'test -e /run/reboot-required'),
  // Proxmox VE nodes need `dist-upgrade`, because new packages may replace old ones. A node also needs a reboot if it
  // is not running the kernel that boots next (the pinned or the newest one).
  'dist-upgrade': apt(
    'dist-upgrade',
    `test -e /run/reboot-required && exit
next=$(cat /etc/kernel/next-boot-pin /etc/kernel/proxmox-boot-pin 2>/dev/null | head -n 1)
test -n "$next" || next=$(ls /boot | sed -n 's/^vmlinuz-//p' | sort -V | tail -n 1)
test -n "$next" && test "$next" != "$(uname -r)"`,
  ),
  dnf: {
    // This script lists the available updates twice. `== updates` has those that dnf would install. `== all` also has
    // version-locked and excluded packages.
    functions: `export LC_ALL=C
list_updates() {
  echo '== updates'
  dnf --refresh --assumeno upgrade 2>&1
  echo "== end $?"
  echo '== all'
  dnf -q -C --disableexcludes=all --disableplugin=versionlock check-update 2>/dev/null
  echo '== security'
  dnf -q -C check-update --security 2>/dev/null || true
}
simulate() { list_updates; }
install() { dnf -q -y upgrade; }`,
    limit: dnfLimit,
    needsRestart: 'dnf -q needs-restarting -r >/dev/null 2>&1; test $? = 1',
    log: '/var/log/dnf.log',
  },
  apk: {
    functions: `list_updates() {
  echo '== updates'
  { apk -q --wait 600 update && apk version -l '<'; } 2>&1
  echo "== end $?"
}
simulate() { list_updates; }
install() { apk -q --wait 600 upgrade; }`,
    // apk always installs the newest versions in its package index. Do not refresh the index now, or apk could install
    // versions that are younger than `min_age`.
    limit: () => `list_updates() {
  echo '== updates'
  apk version -l '<' 2>&1
  echo "== end $?"
}`,
    needsRestart: 'false',
  },
}
