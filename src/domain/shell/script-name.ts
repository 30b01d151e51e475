/**
 * The shell scripts that the client runs in guests, and that the simulator imitates instead of running them. A new name
 * does not compile until `simulator/system/named-scripts.ts` has a handler for it.
 */
export type ScriptName =
  | 'check-http'
  | 'check-port'
  | 'check-systemd'
  | 'check-unit'
  | 'cloud-init-result'
  | 'find-package-manager'
  | 'find-program'
  | 'install-agent'
  | 'list-failed-units'
  | 'list-units'
  | 'list-updates'
  | 'needs-reboot'
  | 'poll-update-job'
  | 'remove-update-job'
  | 'report-status'
  | 'run-user-data'
  | 'show-units'
  | 'start-update-job'
  | 'update-job'

interface ScriptHeader {
  /** Not necessarily a `ScriptName`, because another version of the client may have sent the script. */
  readonly name: string
  readonly variant: string | undefined
}

const HEADER = /^# homelab: (\S+)(?: (\S+))?\n/

/**
 * Adds a first line with the script's name, such as `# homelab: list-updates apt`. A real shell ignores this comment.
 * @param variant one constant word that tells the forms of a script apart, such as the package manager
 */
export function namedScript(name: ScriptName, script: string, variant?: string): string {
  const title = variant === undefined ? name : `${name} ${variant}`
  return `# homelab: ${title}\n${script}`
}

/** Reads the line that `namedScript` has added. Returns undefined for any other script, such as one of the user's. */
export function parseScriptHeader(script: string): ScriptHeader | undefined {
  const [, name, variant] = HEADER.exec(script) ?? []
  return name === undefined ? undefined : {name, variant}
}
