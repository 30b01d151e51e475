/** The values for a systemd unit that runs the daemon. */
interface UnitRequest {
  readonly command: readonly string[]
  /** User that runs the daemon. Absent for user units, which always run as their user. */
  readonly user?: string
  readonly environment: Readonly<Record<string, string>>
}

/**
 * systemd sandboxing options for the daemon. They must allow it to run ssh, restic and docker, read the files to back
 * up, restore setgid files, and make the private mounts in which no link is followed.
 * Options that require root are in `ROOT_HARDENING`.
 */
const HARDENING = `UMask=0077
NoNewPrivileges=yes
LockPersonality=yes
RestrictRealtime=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service @mount
SystemCallErrorNumber=EPERM`
const ROOT_HARDENING = `ProtectSystem=full
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes`

/** Lowers the daemon's CPU and I/O priority, so that backups do not slow down interactive work. */
const PRIORITY = `Nice=10
IOSchedulingClass=best-effort
IOSchedulingPriority=7`

/** How long a stop may take: two minutes for a container that is shutting down, and then its start and a `post` hook. */
export const STOP_SECONDS = 300

/**
 * Returns the text of the systemd unit that runs the daemon. With `KillMode=mixed`, only the daemon gets SIGTERM, so
 * its programs can resume an application. At shutdown, `After=` keeps Docker running for that.
 */
export function systemdUnit({command, environment, user}: UnitRequest): string {
  return `[Unit]
Description=homelab autopilot: backups, updates and monitoring
Wants=network-online.target
After=network-online.target docker.service

[Service]
ExecStart=${command.map((word) => quoted(word, true)).join(' ')}
${Object.entries(environment)
  .map(([name, value]) => `Environment=${quoted(`${name}=${value}`, false)}\n`)
  .join('')}${user === undefined ? '' : `User=${user}\n`}Restart=on-failure
RestartSec=10
KillMode=mixed
TimeoutStopSec=${STOP_SECONDS}
OOMPolicy=continue
${PRIORITY}
${HARDENING}
${user === undefined ? '' : `${ROOT_HARDENING}\n`}
[Install]
WantedBy=${user === undefined ? 'default' : 'multi-user'}.target
`
}

/** Quotes a word for systemd, which replaces `%x` in all settings, and `$X` in commands. */
function quoted(word: string, isCommand: boolean): string {
  const plain = word.replaceAll('%', '%%')
  const text = isCommand ? plain.replaceAll('$', '$$$$') : plain
  return /^[\w%$./:=@,+-]+$/.test(text) ? text : `"${text.replaceAll('\\', '\\\\').replaceAll('"', '\\"')}"`
}
