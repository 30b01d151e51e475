/** The raw option that makes LXC write a container's console to a file. Proxmox VE allows no limit on its size. */
export const CONSOLE_LOG_KEY = 'lxc.console.logfile'

/** How long a trial start prints the console. */
export const TRIAL_SECONDS = 30

/** Begins the path of every trial's log. The folder exists on all nodes, so a leftover option prevents no start. */
export const TRIAL_LOG_PREFIX = '/var/log/homelab-trial-'

/** Matches any VMID and section, because clones and snapshots copy a leftover option. */
const DELETE_OPTION = String.raw`\|^${CONSOLE_LOG_KEY}: ${TRIAL_LOG_PREFIX}|d`

/** Scripts for a root shell on the node. They take the arguments of `consoleLogCommand`. */
export const CONSOLE_LOG_SCRIPTS = {
  // The option becomes the first line, because the end of the file may belong to a snapshot or to pending changes.
  enable: `sed -i -e "1i ${CONSOLE_LOG_KEY}: $3" -e '${DELETE_OPTION}' "$2" && rm -f "$3" && umask 077 && : >"$3"`,
  // `exit` keeps the shell from replacing itself with tail, which would wait forever for its own unreaped child.
  follow: `timeout ${TRIAL_SECONDS} sh -c 'while pct status "$0" | grep -q running; do sleep 1; done' "$1" >/dev/null 2>&1 &
tail -c +1 -s 0.2 -f --pid=$! "$3" || exit`,
  remove: `rm -f "$3" && sed -i -e '${DELETE_OPTION}' "$2"`,
}

export type ConsoleLogStep = keyof typeof CONSOLE_LOG_SCRIPTS

/** The config file's path names the node, so that a wrong SSH address does not change a container of another server. */
export function consoleLogCommand(step: ConsoleLogStep, {node, vmid}: {node: string; vmid: number}): string[] {
  const configFile = `/etc/pve/nodes/${node}/lxc/${vmid}.conf`
  return ['sh', '-c', CONSOLE_LOG_SCRIPTS[step], 'sh', String(vmid), configFile, `${TRIAL_LOG_PREFIX}${vmid}.log`]
}
