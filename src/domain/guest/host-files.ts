import {defined} from '../defined.js'
import {guestNoun} from '../guest.js'
import {groupsOf, type InventoryHost} from './hosts.js'

/** The Ansible variables of a host. Notes are left out, because Ansible evaluates templates in every value. */
export function hostVariables(host: InventoryHost) {
  return defined({
    ansible_host: host.address,
    ansible_user: host.user,
    proxmox_vmid: host.vmid,
    proxmox_type: host.type,
    proxmox_status: host.status,
    proxmox_node: host.node,
    proxmox_pool: host.pool,
    proxmox_tags: host.tags,
  })
}

/** The document that Ansible's `yaml` inventory plugin reads. */
export function staticInventory(hosts: readonly InventoryHost[]): object {
  const children = groups(hosts, (names) => Object.fromEntries(names.map((name) => [name, {}])))
  return {all: {hosts: variablesByHost(hosts), children}}
}

/** The answer of an inventory script to `--list`. With `_meta`, Ansible does not call the script again for each host. */
export function dynamicInventory(hosts: readonly InventoryHost[]) {
  return {...groups(hosts, (names) => names), _meta: {hostvars: variablesByHost(hosts)}}
}

function variablesByHost(hosts: readonly InventoryHost[]) {
  return Object.fromEntries(hosts.map((host) => [host.name, hostVariables(host)]))
}

function groups(hosts: readonly InventoryHost[], members: (names: readonly string[]) => object): object {
  const namesByGroup = new Map<string, string[]>()
  for (const host of hosts) {
    for (const group of groupsOf(host)) namesByGroup.set(group, [...(namesByGroup.get(group) ?? []), host.name])
  }

  const sorted = [...namesByGroup].sort(([a], [b]) => (a < b ? -1 : 1))
  return Object.fromEntries(sorted.map(([group, names]) => [group, {hosts: members(names)}]))
}

/**
 * An OpenSSH client configuration with one `Host` block per guest.
 * @param keyOptions by VMID, the `hostKeyOptions` of the guests whose key is known
 * @param common options for every guest
 */
export function sshConfig(
  hosts: readonly InventoryHost[],
  keyOptions: ReadonlyMap<number, Record<string, string>>,
  common: Readonly<Record<string, string>> = {},
): string {
  // The guest reports its own address. With the key stored by name, ssh notices if that address leads to another machine.
  const optionsOf = (host: InventoryHost) => keyOptions.get(host.vmid) ?? {HostKeyAlias: host.name}
  const blocks = hosts.map((host) => [
    `# ${guestNoun(host.type)} ${host.vmid}: ${groupsOf(host).join(' ')}`,
    `Host ${host.name}`,
    `  HostName ${host.address}`,
    ...Object.entries({...optionsOf(host), ...common}).map(([name, value]) => `  ${name} ${value}`),
    ...(host.user === undefined ? [] : [`  User ${host.user}`]),
  ])
  return blocks.map((lines) => `${lines.join('\n')}\n`).join('\n')
}
