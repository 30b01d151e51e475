import {CLUSTER_FIREWALL} from '../../../../domain/resource/firewall/format.js'
import {
  decodeItem,
  encodeItem,
  RULES,
  splitKey,
  storedKey,
  type Row,
} from '../../../../domain/resource/firewall/items.js'
import {isSwitchedOn} from '../../../../domain/resource/firewall/steps.js'
import {splitList, type Settings} from '../../../../domain/resource/settings.js'
import {homelab, prose} from '../../../../domain/text/advice.js'
import {isLoopback, parseIp} from '../../../../domain/text/ip-address.js'
import {managementOf, networksOf, overlaps} from './network.js'
import {ofKind, patched, savedSettingsOf, textOf, type SavedResource} from './saved.js'
import type {Translation} from './settings.js'
import type {TargetNode} from './target.js'
import type {Note} from './types.js'

/** The ports that must stay reachable: the web interface and API, and SSH. */
const ACCESS_PORTS = [8006, 22]

/**
 * The addresses of the connection from this machine to the new cluster. Restored firewall rules must not block that
 * connection.
 */
export interface Client {
  /** The host name or address from the URL of the Proxmox API. */
  readonly endpoint: string
  /** The IP addresses of the machine that runs the recovery. */
  readonly addresses: readonly string[]
}

/**
 * Plans to restore the cluster and node firewalls in two parts. Aliases, IP sets and security groups come first,
 * because guests refer to them. Rules and options come after the guests.
 */
export function planHostFirewalls(
  {network, nodes, saved, target}: Translation,
  client: Client,
): {items: SavedResource[]; rules: SavedResource[]; manual: Note[]} {
  const isKept = ({id}: SavedResource) => Number(`node/${nodes.of(id.slice(5)).name}` === id)
  const firewalls = ofKind(saved, 'firewall')
    .filter(({id}) => !id.startsWith('guest/'))
    .sort((a, b) => isKept(b) - isKept(a))
    .map((firewall): SavedResource => {
      const id = firewall.id === CLUSTER_FIREWALL ? CLUSTER_FIREWALL : `node/${nodes.of(firewall.id.slice(5)).name}`
      const rows = decodeItem(firewall.settings[RULES]).rows.map((rule) =>
        rule['iface'] === undefined ? rule : {...rule, iface: network.renamed(rule['iface'])},
      )
      return patched({...firewall, id}, {[RULES]: rows.length > 0 ? encodeItem({rows}) : null})
    })
  const cluster = savedSettingsOf(firewalls, 'firewall', CLUSTER_FIREWALL) ?? {}
  const risk = lockOutRisk(cluster, firewalls, target.nodes, client)
  const subject = 'firewall cluster'
  if (risk !== undefined && isSwitchedOn(savedSettingsOf(target.present, 'firewall', CLUSTER_FIREWALL) ?? {})) {
    const message = `the firewall is already on and keeps its current rules, because the saved rules could lock you out: ${risk}`
    return {items: [], rules: [], manual: [{subject, message, kind: 'failure'}]}
  }

  const named = Object.entries(cluster).filter(([key]) => !['option', 'rules'].includes(splitKey(key).type))
  const items =
    named.length === 0 ? [] : [{kind: 'firewall', id: CLUSTER_FIREWALL, settings: Object.fromEntries(named)}]
  if (risk === undefined || !isSwitchedOn(cluster)) return {items, rules: firewalls, manual: []}

  const rules = firewalls.map((firewall) =>
    firewall.id === CLUSTER_FIREWALL ? patched(firewall, {enable: null}) : firewall,
  )
  return {items, rules, manual: [firewallStaysOff(`the saved rules could lock you out: ${risk}`)]}
}

export function firewallStaysOff(reason: string): Note {
  return {
    subject: 'firewall cluster',
    message: `the firewall stays off because ${reason}. Guest firewalls are inactive too`,
    hint: prose`Review the rules, then run: ${homelab`proxmox firewall options set --enabled`}`,
    kind: 'failure',
  }
}

/**
 * Returns why the saved firewall rules could lock the user out, or undefined if they are safe.
 * Proxmox VE allows the web interface and SSH from `local_network` even if the default policy drops traffic. But the
 * user's own rules take precedence (see `enable_host_firewall` in PVE::Firewall).
 */
function lockOutRisk(
  cluster: Settings,
  firewalls: readonly SavedResource[],
  nodes: readonly TargetNode[],
  client: Client,
): string | undefined {
  const rules = firewalls
    .flatMap(({settings}) => decodeItem(settings[RULES]).rows)
    .filter(({enable}) => enable === '1')
    .flatMap((rule) => (rule['type'] === 'group' ? decodeItem(cluster[`group:${rule['action']}`]).rows : rule))
  if (rules.some(canBlockAccess)) return 'a firewall rule drops or rejects the web interface or SSH'
  if (cluster['policy_in'] === 'ACCEPT') return undefined

  const alias = decodeItem(cluster[storedKey(cluster, 'alias:local_network') ?? '']).cidr
  const endpoint = parseIp(client.endpoint.replaceAll(/[[\]]/g, ''))
  const isOnNode = client.endpoint === 'localhost' || (endpoint !== undefined && isLoopback(endpoint))
  for (const node of nodes) {
    const own = networksOf(managementOf(node.interfaces, node.address)?.settings)
    if (alias !== undefined && !own.some((cidr) => overlaps(alias, cidr.replace(/\/.*/, '')))) {
      return `the firewall alias local_network does not contain the new address of ${node.name}`
    }

    const local = alias === undefined ? own : [alias]
    if (!isOnNode && !local.some((cidr) => client.addresses.some((address) => overlaps(cidr, address)))) {
      return `this machine is not in the local network of ${node.name}`
    }
  }

  return undefined
}

/**
 * True if a backed-up firewall rule could block the web interface or SSH. The rule's source addresses are ignored,
 * because the new cluster probably uses different ones.
 */
function canBlockAccess(rule: Row): boolean {
  const {action, enable, macro, proto = 'tcp', type} = rule
  if (enable !== '1' || type !== 'in' || action === 'ACCEPT' || !['6', 'tcp'].includes(proto)) return false
  if (macro !== undefined) return macro.toUpperCase() === 'SSH'
  return splitList(textOf(rule, 'dport') || '0:65535').some((range) => {
    const [from = 0, to = from] = range.split(':').map(Number)
    return Number.isNaN(from) ? range === 'ssh' : ACCESS_PORTS.some((port) => port >= from && port <= to)
  })
}
