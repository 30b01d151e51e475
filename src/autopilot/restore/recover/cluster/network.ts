import {impliedByName, interfaceName, PORT_KEYS} from '../../../../domain/resource/network/interface-order.js'
import {nodeOf} from '../../../../domain/resource/network/interface-rules.js'
import {applyPatch, splitList, type Settings} from '../../../../domain/resource/settings.js'
import {homelab, prose} from '../../../../domain/text/advice.js'
import {contains, parseCidr} from '../../../../domain/text/ip-address.js'
import {CHOSEN, type NodeMap} from './mapping.js'
import {ofKind, textOf, type SavedResource} from './saved.js'
import type {TargetCluster, TargetNode} from './target.js'
import type {NameMapping, Note} from './types.js'

type Interfaces = ReadonlyMap<string, Settings>

export const isBridge = (settings: Settings | undefined): boolean =>
  ['bridge', 'OVSBridge'].includes(textOf(settings, 'type'))

const parentOf = (name: string, settings: Settings | undefined): string =>
  String(impliedByName(name)['vlan-raw-device'] ?? settings?.['vlan-raw-device'] ?? settings?.['ovs_bridge'] ?? '')

/** Returns the management interface: the one with the node's own address, or else the one with the gateway. */
export function managementOf(interfaces: Interfaces, address = ''): {name: string; settings: Settings} | undefined {
  const all = [...interfaces].map(([name, settings]) => ({name, settings}))
  const hasAddress = (settings: Settings) => networksOf(settings).some((cidr) => cidr.startsWith(`${address}/`))
  return (
    all.find(({settings}) => hasAddress(settings)) ??
    all.find(({settings}) => 'gateway' in settings) ??
    all.find(({settings}) => 'gateway6' in settings)
  )
}

function managementBridge(interfaces: Interfaces, address?: string): string | undefined {
  const {name = '', settings} = managementOf(interfaces, address) ?? {}
  return [name, parentOf(name, settings)].find((candidate) => isBridge(interfaces.get(candidate)))
}

/**
 * True if the connection to the node depends on this network interface, or uses the same VLAN tag. An example is a port
 * of the bridge that has the node's IP address.
 */
function carriesManagement({address, interfaces}: TargetNode, name: string, settings: Settings | undefined): boolean {
  const tagOf = (other: string, values: Settings | undefined) => impliedByName(other)['vlan-id'] ?? values?.['vlan-id']
  const stack = new Set([managementOf(interfaces, address)?.name ?? ''])
  for (const upper of stack) {
    const values = interfaces.get(upper)
    for (const lower of [parentOf(upper, values), ...PORT_KEYS.flatMap((key) => splitList(values?.[key]))]) {
      stack.add(lower)
    }
  }

  const tag = tagOf(name, settings)
  return stack.has(name) || (tag !== undefined && [...stack].some((used) => tagOf(used, interfaces.get(used)) === tag))
}

export const networksOf = (settings: Settings | undefined): string[] =>
  ['cidr', 'cidr6'].flatMap((key) => settings?.[key] ?? [])

export function overlaps(first: string, second: string): boolean {
  const [a, b] = [parseCidr(first), parseCidr(second)]
  return a !== undefined && b !== undefined && (contains(a, b) || contains(b, a))
}

/**
 * Plans the network interfaces that a recovery adds to the new nodes. Existing interfaces are never changed. Guests on
 * the old management bridge move to the new one, and other guests keep their bridge. The user can choose different
 * bridges with `--map`.
 */
export class NetworkPlan {
  readonly mapping: NameMapping[] = []
  readonly manual: Note[] = []
  private readonly planned = new Map<TargetNode, Map<string, Settings>>()

  constructor(
    private readonly saved: readonly SavedResource[],
    private readonly target: TargetCluster,
    private readonly nodes: NodeMap,
    private readonly chosen: ReadonlyMap<string, string>,
  ) {
    // Several old nodes may be recovered onto one new node. If their interfaces conflict, the old node with the same
    // name as the new node wins.
    const isKept = (name: string) => Number(nodes.of(name).name === name)
    const oldNodes = [...new Set(ofKind(saved, 'interface').map(({id}) => nodeOf(id)))]
    for (const oldNode of oldNodes.sort((a, b) => isKept(b) - isKept(a))) {
      const interfaces = [...this.interfacesOf(oldNode)]
      for (const [name, settings] of interfaces) if (isBridge(settings)) this.bridge(oldNode, name)

      for (const [name, settings] of interfaces) if (!isBridge(settings)) this.addOther(oldNode, name, settings)
    }
  }

  /**
   * Returns the network interfaces that the recovery has to create. Interfaces configured by an earlier recovery
   * attempt are included, because they might not be active yet.
   */
  resources(): SavedResource[] {
    return [...this.planned].flatMap(([node, interfaces]) =>
      [...interfaces].map(([name, settings]) => ({kind: 'interface', id: `${node.name}/${name}`, settings})),
    )
  }

  /**
   * Returns the name that an old bridge or VNet gets in the recovered cluster. If the new node lacks that network,
   * plans to create it.
   */
  bridge(oldNode: string, name: string): string {
    const node = this.nodes.of(oldNode)
    const old = this.interfacesOf(oldNode)
    const settings = old.get(name)
    const management = managementBridge(node.interfaces, node.address)
    const oldManagement = managementBridge(old)
    const mapTo = (to: string, reason: string): string => {
      if (to !== name) this.mapping.push({kind: 'bridge', from: name, to, reason})
      return to
    }

    const choice = this.chosen.get(name)
    if (choice !== undefined && (choice !== name || name === management)) return mapTo(choice, CHOSEN)
    if (ofKind([...this.saved, ...this.target.present], 'sdn-vnet').some(({id}) => id === name)) return name
    if (name === oldManagement && management !== undefined) {
      if (settings?.['bridge_vlan_aware'] === '1' && node.interfaces.get(management)?.['bridge_vlan_aware'] !== '1') {
        this.note(
          node,
          management,
          'the old management bridge was VLAN-aware but this one is not, so VLAN trunks do not work',
        )
      }

      return mapTo(management, 'the management bridge has a different name on the new node')
    }

    if (name !== management) return this.add(oldNode, name, name)
    if (managementOf(old) === undefined) {
      this.note(
        node,
        name,
        'this bridge is the management bridge of the new node, so its guests join the LAN, even if they were isolated before',
      )
      return name
    }

    const replacement = this.add(oldNode, name, this.freeName(node, name))
    return mapTo(
      replacement,
      `the bridge ${name} was a separate network, but the new node uses that name for its management bridge`,
    )
  }

  /**
   * Returns the name that an old network interface has in the recovered cluster. Used to update firewall rules and
   * permissions.
   */
  renamed(name: string): string {
    return this.mapping.find(({from}) => from === name)?.to ?? name
  }

  private interfacesOf(oldNode: string): Interfaces {
    const own = ofKind(this.saved, 'interface').filter(({id}) => nodeOf(id) === oldNode)
    return new Map(own.map(({id, settings}) => [interfaceName(id), settings]))
  }

  private plannedOn(node: TargetNode): Map<string, Settings> {
    const planned = this.planned.get(node) ?? new Map<string, Settings>()
    this.planned.set(node, planned)
    return planned
  }

  private allOn(node: TargetNode): Interfaces {
    return new Map([...this.plannedOn(node), ...node.interfaces])
  }

  /**
   * Returns a free `vmbrN` name for a recovered bridge whose old name is taken. If an earlier recovery attempt has
   * already created the bridge, returns the name that it got then.
   */
  private freeName(node: TargetNode, old: string): string {
    const all = this.allOn(node)
    const earlier = [...all].find(([, settings]) => textOf(settings, 'comments').startsWith(renamedFrom(old)))
    if (earlier !== undefined) return earlier[0]

    const taken = new Set([...all.keys(), ...ofKind(this.saved, 'interface').map(({id}) => interfaceName(id))])
    let number = 0
    while (taken.has(`vmbr${number}`)) number++
    return `vmbr${number}`
  }

  private addOther(oldNode: string, name: string, settings: Settings): void {
    const node = this.nodes.of(oldNode)
    const isManagement = managementOf(this.interfacesOf(oldNode))?.name === name
    if (isManagement || carriesManagement(node, name, settings)) return

    const parent = parentOf(name, settings)
    const hasParent = this.allOn(node).has(parent) && this.renamed(parent) === parent
    if (settings['type'] === 'vlan' && hasParent) {
      this.add(oldNode, name, name)
    } else if (networksOf(settings).length > 0 && !this.plannedOn(node).has(name)) {
      this.note(
        node,
        name,
        `the interface does not get its old address ${networksOf(settings).join(' and ')}`,
        'warning',
      )
    }
  }

  /**
   * Plans to recreate a bridge, bond or VLAN. Ports and addresses that are missing or already in use on the new node
   * are left out.
   */
  private add(oldNode: string, oldName: string, name: string): string {
    const node = this.nodes.of(oldNode)
    const old = this.interfacesOf(oldNode).get(oldName)
    if (this.plannedOn(node).has(name) || (old === undefined && node.interfaces.has(name))) return name

    const isOvs = old?.['type'] === 'OVSBridge'
    // Do not restore the network interface's `options` and `method`, because the Proxmox API cannot set them. Do not
    // restore `gateway` either, because it would change the new node's default route.
    const unwritable = Object.keys(old ?? {}).filter((key) => /^(gateway|options|method)6?$/.test(key))
    const patch: Record<string, string | null> = Object.fromEntries(unwritable.map((key) => [key, null]))
    const lost = unwritable.map((key) => `${key} ${textOf(old, key)}`)
    const base = old === undefined || isOvs ? {type: 'bridge', autostart: '1'} : old
    if (base !== old) {
      lost.push(
        isOvs ? 'Open vSwitch and its ports' : 'bridge ports (the cluster export has no settings for this interface)',
      )
    }

    if (name !== oldName) patch['comments'] = `${renamedFrom(oldName)} ${textOf(old, 'comments')}`.trim()

    const others = [...this.allOn(node)].filter(([other]) => other !== name)
    for (const key of ['cidr', 'cidr6']) {
      const cidr = textOf(base, key)
      if (!others.some(([, settings]) => networksOf(settings).some((used) => overlaps(used, cidr)))) continue

      patch[key] = null
      lost.push(`the address ${cidr}, whose network is in use on another interface`)
    }

    // Add the bridge or bond to the plan before its ports. Otherwise, interfaces that list each other as ports would
    // cause endless recursion.
    this.plannedOn(node).set(name, applyPatch(base, {...patch, bridge_ports: null, slaves: null}))
    for (const key of ['bridge_ports', 'slaves']) {
      const ports = splitList(applyPatch(base, {})[key])
      const kept = ports.filter((port) => this.claim(oldNode, port, name))
      patch[key] = kept.join(' ') || null
      lost.push(
        ...ports
          .filter((port) => !kept.includes(port))
          .map((port) => `the network port ${port} (missing on this node, or already in use)`),
      )
    }

    this.plannedOn(node).set(name, applyPatch(base, patch))
    if (lost.length > 0) this.note(node, name, `the interface is restored without ${lost.join('; ')}`, 'failure')
    return name
  }

  /**
   * Returns true if a network port is free to join the bridge or bond named `owner`. If the port is itself a bond or
   * VLAN, also plans to create it.
   */
  private claim(oldNode: string, port: string, owner: string): boolean {
    const node = this.nodes.of(oldNode)
    const all = this.allOn(node)
    const isFree = (name: string, user: string) =>
      networksOf(all.get(name)).length === 0 &&
      !carriesManagement(node, name, this.interfacesOf(oldNode).get(name)) &&
      ![...all].some(
        ([other, values]) => other !== user && PORT_KEYS.some((key) => splitList(values[key]).includes(name)),
      )
    if (!isFree(port, owner) || isBridge(all.get(port))) return false

    const old = this.interfacesOf(oldNode).get(port)
    if (old?.['type'] === 'bond') {
      if (!splitList(old['slaves']).every((member) => all.has(member) && isFree(member, port))) return false

      this.add(oldNode, port, port)
      return true
    }

    const parent = parentOf(port, old)
    if (parent === '') return all.has(port)
    if (!all.has(parent)) return false
    if (old !== undefined) this.add(oldNode, port, port)
    return true
  }

  private note(node: TargetNode, name: string, message: string, kind?: Note['kind']): void {
    const hint = prose`Review the network: ${homelab`proxmox network list --node ${node.name}`}`
    this.manual.push({subject: `interface ${node.name}/${name}`, message, hint, ...(kind && {kind})})
  }
}

const renamedFrom = (old: string): string => `Was ${old} before the recovery.`
