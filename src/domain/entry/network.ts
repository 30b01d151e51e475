import {storedAddress, withoutHostBits} from './cidr.js'
import {checkKeepsAddress, droppedKeys, lossWarning} from './interface-losses.js'
import type {EntryKind} from './kind.js'

const comment = {api: 'comment', flag: 'Free-text comment.'} as const
const logLevel = (api: string, of: string) =>
  ({api, flag: `Log level for ${of}, e.g. nolog, info, warning or err.`, isMinor: true}) as const

/** Networks and the firewall. */

export const INTERFACE: EntryKind = {
  noun: 'network interface',
  about: 'Network changes stay pending until you run `homelab proxmox network apply` or pass --apply.',
  topic: 'network',
  filteredList: 'networks',
  path: '/nodes/{node}/network',
  owner: 'node',
  pending: 'network',
  id: 'iface',
  constant: {autostart: '1'},
  example: 'vmbr1',
  sample: '--type bridge --ports eno2 --vlan-aware',
  setSample: '--address 192.0.2.2/24',
  fields: {
    type: {
      api: 'type',
      flag: 'Type of the network interface.',
      choices: ['bridge', 'bond', 'vlan', 'eth', 'alias', 'OVSBridge', 'OVSBond', 'OVSPort', 'OVSIntPort'],
      isRepeated: true,
      isFixed: true,
      isRequired: true,
    },
    active: {api: 'active', type: 'flag'},
    autostart: {
      api: 'autostart',
      type: 'flag',
      flag: 'Bring up the interface when the node boots. Enabled by default.',
    },
    address: {api: 'cidr', flag: 'IPv4 address in CIDR notation, e.g. 192.0.2.10/24.', isRepeated: true},
    gateway: {api: 'gateway', flag: 'IPv4 gateway.'},
    address6: {api: 'cidr6', flag: 'IPv6 address in CIDR notation.', isRepeated: true, isMinor: true},
    gateway6: {api: 'gateway6', flag: 'IPv6 gateway.', isMinor: true},
    ports: {api: 'bridge_ports', flag: 'Interfaces to attach to the bridge, e.g. "eno1 eno2".'},
    vlanAware: {
      api: 'bridge_vlan_aware',
      type: 'flag',
      isOnIfSent: true,
      flag: 'Make the bridge VLAN-aware, so that guests can use VLAN tags.',
    },
    vlans: {api: 'bridge_vids', flag: 'VLAN IDs allowed on the bridge, e.g. "2-4094".', isMinor: true},
    members: {api: 'slaves', flag: 'Interfaces to combine into the bond, e.g. "eno1 eno2".', isMinor: true},
    bondMode: {api: 'bond_mode', flag: 'Bonding mode, e.g. active-backup or 802.3ad.', isMinor: true},
    vlanId: {api: 'vlan-id', type: 'number', flag: 'VLAN tag of a VLAN interface.', isMinor: true},
    vlanDevice: {api: 'vlan-raw-device', flag: 'Parent interface of a VLAN interface.', isMinor: true},
    mtu: {api: 'mtu', type: 'number', flag: 'Maximum transmission unit (MTU) in bytes.', isMinor: true},
    comment: {api: 'comments', flag: 'Free-text comment.'},
  },
  checkChange: checkKeepsAddress,
  sideEffects: (row) => droppedKeys(row).map((key) => lossWarning(key, row[key])),
  loss: 'Guests that use it lose their connection.',
}

export const ZONE: EntryKind = {
  noun: 'SDN zone',
  about: 'An SDN zone groups virtual networks (VNets) and defines how their traffic travels between nodes.',
  topic: 'sdn zone',
  filteredList: 'networks',
  path: '/cluster/sdn/zones',
  pending: 'sdn',
  id: 'zone',
  example: 'office',
  sample: '--type vlan --bridge vmbr0',
  setSample: '--bridge vmbr1',
  fields: {
    type: {
      api: 'type',
      flag: 'Type of the SDN zone.',
      choices: ['simple', 'vlan', 'qinq', 'vxlan', 'evpn'],
      isFixed: true,
      isRequired: true,
    },
    bridge: {api: 'bridge', flag: 'Bridge that a VLAN or QinQ zone uses on each node.'},
    tag: {api: 'tag', type: 'number', flag: 'Service VLAN tag of a QinQ zone.', isMinor: true},
    peers: {api: 'peers', flag: 'Comma-separated IP addresses of the nodes in a VXLAN zone.', isMinor: true},
    controller: {api: 'controller', flag: 'Controller of an EVPN zone.', isMinor: true},
    vrfVxlan: {api: 'vrf-vxlan', type: 'number', flag: 'VXLAN ID used for routing in an EVPN zone.', isMinor: true},
    nodes: {api: 'nodes', type: 'list', flag: 'Comma-separated nodes to deploy the SDN zone on. Default: all nodes.'},
    ipam: {api: 'ipam', flag: 'IP address management (IPAM) backend, e.g. pve.'},
    dhcp: {api: 'dhcp', flag: 'DHCP server for a zone of type simple, e.g. dnsmasq.'},
    mtu: {api: 'mtu', type: 'number', flag: 'Maximum transmission unit (MTU) in bytes.', isMinor: true},
    state: {api: 'state', isMinor: true},
  },
}

export const VNET: EntryKind = {
  noun: 'VNet',
  about: 'A VNet is a virtual network in an SDN zone. Guests connect to a VNet in the same way as to a bridge.',
  topic: 'sdn vnet',
  filteredList: 'networks',
  path: '/cluster/sdn/vnets',
  pending: 'sdn',
  id: 'vnet',
  example: 'guests',
  sample: '--zone office --tag 20',
  setSample: '--tag 30',
  fields: {
    zone: {api: 'zone', flag: 'SDN zone that the VNet belongs to.', isRepeated: true, isRequired: true},
    tag: {api: 'tag', type: 'number', flag: 'VLAN or VXLAN tag.', isRepeated: true},
    vlanAware: {api: 'vlanaware', type: 'flag', flag: 'Allow guests to use VLAN tags inside the VNet.'},
    isolated: {api: 'isolate-ports', type: 'flag', flag: 'Prevent guests on the VNet from reaching each other.'},
    comment: {api: 'alias', flag: 'Free-text comment.'},
  },
  loss: 'Guests that use it lose their connection.',
}

export const SUBNET: EntryKind = {
  noun: 'subnet',
  idDescription: 'Subnet in CIDR notation, e.g. 192.0.2.0/24.',
  topic: 'sdn subnet',
  filteredList: 'networks',
  path: '/cluster/sdn/vnets/{vnet}/subnets',
  pending: 'sdn',
  parent: {name: 'vnet', noun: 'VNet', example: 'guests'},
  id: 'subnet',
  alias: 'cidr',
  constant: {type: 'subnet'},
  example: '192.0.2.0/24',
  sample: '--gateway 192.0.2.1',
  fields: {
    cidr: {api: 'cidr'},
    gateway: {api: 'gateway', flag: 'Gateway address of the subnet.'},
    snat: {
      api: 'snat',
      type: 'flag',
      flag: "Enable source NAT, so that outgoing guest traffic uses the node's IP address.",
    },
    dhcpRange: {api: 'dhcp-range', type: 'texts', flag: 'DHCP range, as start-address=IP,end-address=IP.'},
    dnsServer: {api: 'dhcp-dns-server', flag: 'DNS server for DHCP clients.', isMinor: true},
  },
}

export const RULE: EntryKind = {
  noun: 'firewall rule',
  idDescription: 'Position of the firewall rule, as shown by `homelab proxmox firewall rule list`.',
  topic: 'firewall rule',
  path: '',
  owner: 'firewall-rules',
  isNumbered: true,
  constant: {enable: '1'},
  isPart: true,
  id: 'pos',
  example: '0',
  sample: '--direction in --action ACCEPT --protocol tcp --port 443',
  setSample: '--action DROP',
  fields: {
    direction: {
      api: 'type',
      flag: 'Direction of the traffic that the firewall rule matches. Use the direction "group" to insert the firewall rules of a security group.',
      choices: ['in', 'out', 'forward', 'group'],
      isRequired: true,
    },
    action: {
      api: 'action',
      flag: 'Action for matching traffic: ACCEPT, DROP, REJECT, or the name of a security group.',
      isRequired: true,
    },
    macro: {api: 'macro', flag: 'Predefined Proxmox VE firewall macro, e.g. HTTPS.'},
    protocol: {api: 'proto', flag: 'IP protocol, e.g. tcp.'},
    port: {api: 'dport', flag: 'Destination ports, e.g. 80,443 or 8000:8010.'},
    sourcePort: {api: 'sport', flag: 'Source ports that the firewall rule matches.', isMinor: true},
    source: {api: 'source', flag: 'Source IP address, network, alias or IP set (+NAME).'},
    destination: {api: 'dest', flag: 'Destination IP address, network, alias or IP set (+NAME).'},
    interface: {api: 'iface', flag: 'Network interface that the firewall rule applies to, e.g. net0.', isMinor: true},
    log: logLevel('log', 'packets that match the rule'),
    enabled: {api: 'enable', type: 'flag', flag: 'Enable the firewall rule.'},
    comment,
    errors: {api: 'errors', type: 'texts'},
  },
}

export const ALIAS: EntryKind = {
  noun: 'firewall alias',
  about: 'A firewall alias is a name for an IP address or network that you can use in firewall rules.',
  plural: 'firewall aliases',
  topic: 'firewall alias',
  path: '/aliases',
  itemType: 'alias',
  owner: 'firewall',
  id: 'name',
  example: 'office',
  sample: '--address 192.0.2.0/24',
  fields: {
    address: {
      api: 'cidr',
      flag: 'IP address or network that the alias stands for.',
      isRepeated: true,
      isRequired: true,
    },
    comment: {...comment, isRepeated: true},
  },
}

export const IP_SET: EntryKind = {
  noun: 'IP set',
  about: 'An IP set is a named list of IP addresses and networks. Firewall rules refer to an IP set as +NAME.',
  topic: 'firewall ipset',
  path: '/ipset',
  itemType: 'ipset',
  owner: 'firewall',
  id: 'name',
  isLowerCase: true,
  example: 'trusted',
  sample: '--comment "Office network"',
  fields: {comment: {...comment, isFixed: true}},
}

export const IP_SET_MEMBER: EntryKind = {
  noun: 'address',
  idDescription: 'IP address or network, e.g. 192.0.2.0/24.',
  plural: 'addresses',
  topic: 'firewall ipset',
  path: '/ipset/{name}',
  owner: 'firewall',
  parent: {name: 'name', noun: 'IP set', example: 'trusted'},
  isPart: true,
  id: 'cidr',
  storedId: (id) => storedAddress(withoutHostBits(id)),
  example: '192.0.2.0/24',
  sample: '--comment "Office network"',
  fields: {
    excluded: {
      api: 'nomatch',
      type: 'flag',
      flag: 'Add the address as an exception that the firewall IP set does not match.',
      isFixed: true,
    },
    comment: {...comment, isFixed: true},
  },
}

export const SECURITY_GROUP: EntryKind = {
  noun: 'security group',
  about: 'A security group is a set of firewall rules that several guests can share.',
  topic: 'firewall group',
  path: '/cluster/firewall/groups',
  itemType: 'group',
  id: 'group',
  isLowerCase: true,
  example: 'webserver',
  sample: '--comment "HTTP and HTTPS"',
  fields: {comment: {...comment, isFixed: true}},
}

export const FIREWALL_OPTIONS: EntryKind = {
  noun: 'firewall options',
  topic: 'firewall options',
  path: '/options',
  owner: 'firewall',
  isSingle: true,
  id: 'id',
  example: '',
  sample: '--policy-in DROP',
  fields: {
    enabled: {
      api: 'enable',
      type: 'flag',
      flag: 'Enable the firewall. A guest firewall works only if the cluster firewall is also enabled.',
    },
    policyIn: {api: 'policy_in', flag: 'Action for incoming packets that match no rule: ACCEPT, REJECT or DROP.'},
    policyOut: {api: 'policy_out', flag: 'Action for outgoing packets that match no rule: ACCEPT, REJECT or DROP.'},
    policyForward: {
      api: 'policy_forward',
      flag: 'Action for forwarded packets that match no rule: ACCEPT or DROP (cluster firewall only).',
    },
    dhcp: {api: 'dhcp', type: 'flag', flag: 'Allow DHCP traffic (guest firewall only).'},
    ipFilter: {
      api: 'ipfilter',
      type: 'flag',
      flag: 'Block packets that a guest sends from IP addresses other than its own (guest firewall only).',
    },
    macFilter: {
      api: 'macfilter',
      type: 'flag',
      flag: 'Block packets that a guest sends from MAC addresses other than its own (guest firewall only).',
    },
    nftables: {api: 'nftables', type: 'flag', flag: 'Use the nftables-based firewall (node firewall only).'},
    logIn: logLevel('log_level_in', 'incoming packets'),
    logOut: logLevel('log_level_out', 'outgoing packets'),
  },
}
