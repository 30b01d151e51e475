import type {ParsedCommandLine} from './command-line.js'

/** The privileges to read and to change the firewall of the datacenter, a node or a guest. */
const SCOPES = {
  datacenter: {read: '/ Sys.Audit', change: '/ Sys.Modify'},
  node: {read: '/nodes Sys.Audit', change: '/nodes Sys.Modify'},
  guest: {read: '/vms VM.Audit', change: '/vms VM.Config.Network'},
} as const

/**
 * Returns the privileges of a command for firewall aliases, IP sets, options, rules or logs, or undefined for other
 * commands. `--guest` and `--node` replace the datacenter's privileges, which a recorded use cannot express.
 */
export function firewallGrants({command, options}: ParsedCommandLine): readonly string[] | undefined {
  if (command === 'proxmox firewall log') {
    return options.includes('--guest') ? ['/vms VM.Audit', '/vms VM.Console'] : ['/nodes Sys.Syslog']
  }

  if (!/^proxmox firewall (?:alias|ipset|options|rule) /.test(command)) return undefined

  const {change, read} = SCOPES[scopeOf(options)]
  if (/ (?:list|show)$/.test(command)) return [read]
  if (/ (?:delete|remove)$/.test(command)) return [read, change]

  // Other changes also read the datacenter's firewall options, even for a node or a guest.
  return [read, change, SCOPES.datacenter.read]
}

function scopeOf(options: readonly string[]): keyof typeof SCOPES {
  if (options.includes('--guest')) return 'guest'
  return options.includes('--node') ? 'node' : 'datacenter'
}
