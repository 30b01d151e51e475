import {shellScript} from '../../domain/shell/script.js'
import {shellLine} from '../../domain/text/shell-words.js'
import type {AvailableUpdate, PackageManager} from '../core/settings/update.js'
import apkFunctions from './scripts/apk.sh'
import aptPreview from './scripts/apt-preview.sh'
import aptFunctions from './scripts/apt.sh'
import dnfLimited from './scripts/dnf-limit.sh'
import dnfFunctions from './scripts/dnf.sh'
import needsReboot from './scripts/needs-reboot.sh'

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
  return shellScript([dnfLimited], {INCLUDED_PACKAGES: names.join(',') || 'homelab-nothing'})
}

const apt = (upgrade: string): Packages => ({
  functions: shellScript([aptFunctions], {APT_UPGRADE: upgrade}),
  limit: aptLimit,
  log: '/var/log/apt/term.log',
})

export const APT_PREVIEW = shellScript([aptPreview])

export const PACKAGES: Readonly<Record<PackageManager | 'dist-upgrade', Packages>> = {
  // Never let apt remove packages during an update, not even to repair dependencies.
  apt: apt('--no-remove --with-new-pkgs upgrade'),
  // Proxmox VE nodes need `dist-upgrade`, because new packages may replace old ones.
  'dist-upgrade': apt('dist-upgrade'),
  dnf: {
    functions: shellScript([dnfFunctions]),
    limit: dnfLimit,
    log: '/var/log/dnf.log',
  },
  apk: {
    functions: shellScript([apkFunctions]),
    // apk always installs the newest versions in its package index. Do not refresh the index now, or apk could install
    // versions that are younger than `min_age`.
    limit: () => `list_updates() {
  echo '== updates'
  apk version -l '<' 2>&1
  echo "== end $?"
}`,
  },
}

/**
 * Returns a shell command that exits with 0 if a node, guest or host needs a reboot.
 * @param isContainer true if the system runs on the kernel of its host
 */
export function rebootTest(strategy: keyof typeof PACKAGES, isContainer = false): string {
  const variables = {ASKS_DNF: String(strategy === 'dnf'), HAS_OWN_KERNEL: String(!isContainer)}
  return `(${shellScript([needsReboot], variables)})`
}
