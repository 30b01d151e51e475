import {Result} from 'neverthrow'
import {namedScript} from '../shell/script-name.js'

/** The console line of a failed installation. Without an agent, the guest has no other way to report it. */
export const AGENT_INSTALL_FAILED = 'homelab: cannot install qemu-guest-agent'

/**
 * Installs the guest agent if it is missing, and starts it, which its Debian package does not do. cloud-init's own
 * `packages` would need a package mirror even where the agent is installed.
 */
export const INSTALL_AGENT = `#!/bin/sh\n${namedScript(
  'install-agent',
  `has() { command -v "$1" > /dev/null; }
install_agent() {
  if has apt-get; then
    # needrestart could restart cloud-init, which runs this script.
    export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
    apt-get update
    apt-get -o DPkg::Lock::Timeout=300 install -y qemu-guest-agent
  elif has dnf; then dnf install -y qemu-guest-agent
  elif has zypper; then zypper --non-interactive install qemu-guest-agent
  elif has apk; then apk add --no-cache qemu-guest-agent
  elif has pacman; then pacman -Sy --noconfirm qemu-guest-agent
  else return 1
  fi
}
if ! has qemu-ga && ! install_agent; then
  echo '${AGENT_INSTALL_FAILED}'
  exit 1
fi
if has systemctl; then
  systemctl start --no-block qemu-guest-agent
elif has rc-update; then
  rc-update add qemu-guest-agent default && rc-service qemu-guest-agent start
fi
`,
)}`

/** Written by `statusScript`. SELinux probably lets a confined agent read this folder. */
export const STATUS_FILE = '/run/cloud-init/homelab-status'

/** Exit codes of `CLOUD_INIT_RESULT`: EX_TEMPFAIL and EX_UNAVAILABLE of sysexits.h. */
export const RESULT_EXIT = {running: 75, noCloudInit: 69} as const

/**
 * Prints the result of cloud-init, which appears only after its last step. `cloud-init status` reports the first error
 * while later steps still run. SELinux may deny the agent access to the folder. In a boot with a seed image, it prints
 * `STATUS_FILE` instead, which also covers a pending reboot.
 */
export const CLOUD_INIT_RESULT = namedScript(
  'cloud-init-result',
  `case $(LC_ALL=C ls /run/cloud-init/ 2>&1) in
  *homelab-status*)
    status=$(cat ${STATUS_FILE}) || exit 1
    case $status in *'boot: running') exit ${RESULT_EXIT.running} ;; *) printf '%s\\n' "$status" ;; esac ;;
  *result.json*) cat /run/cloud-init/result.json ;;
  *'No such file'* | *disabled*) exit ${RESULT_EXIT.noCloudInit} ;;
  *'Permission denied'*) exit 1 ;;
  *) exit ${RESULT_EXIT.running} ;;
esac`,
)

/** Removes what identifies this machine or its network, and cloud-init's copies of the seed. Clones generate their own. */
export const RESET_IDENTITY = `set -e
cloud-init clean --logs
rm -f /etc/ssh/ssh_host_* /var/lib/dbus/machine-id /var/lib/systemd/credential.secret
rm -f /etc/netplan/50-cloud-init.yaml /etc/network/interfaces.d/50-cloud-init* /etc/systemd/network/10-cloud-init-*
rm -f /etc/NetworkManager/system-connections/cloud-init-* /var/lib/NetworkManager/secret_key
rm -f /var/lib/dhcp/*.leases /var/lib/dhcpcd/duid /var/lib/dhcpcd/secret /var/lib/dhcpcd/*.lease /var/lib/wicked/*.xml
# Otherwise systemd writes the random seed and the journal again during the shutdown.
systemctl stop systemd-random-seed 2> /dev/null || true
journalctl --relinquish-var 2> /dev/null || true
rm -rf /var/lib/systemd/random-seed /var/log/journal/*
if [ -e /etc/machine-id ]; then : > /etc/machine-id; fi
sync
# Clones could read the deleted user data from free blocks. Not every storage can discard them.
fstrim -a 2> /dev/null || fstrim / 2> /dev/null || true`

/** The errors in cloud-init's `result.json`: none after a success, and undefined if the output is not a result. */
export function cloudInitErrors(output: string): string[] | undefined {
  type ResultFile = {v1?: {datasource?: unknown; errors?: unknown}} | null
  const parsed = Result.fromThrowable((): ResultFile => JSON.parse(output))().unwrapOr(null)
  const {datasource, errors} = parsed?.v1 ?? {}
  if (!Array.isArray(errors)) return undefined

  const hasReadSeed = typeof datasource === 'string' && datasource.includes('NoCloud')
  const texts = errors.map((error) => (typeof error === 'string' ? error : JSON.stringify(error)))
  return hasReadSeed ? texts : ['cloud-init did not read the seed image', ...texts]
}
