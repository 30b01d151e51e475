import type {EntryKind} from '../../../domain/entry/kind.js'

/** Descriptions of the SDN objects that have no commands of their own. Settings without a field go under `options`. */

const typeOf = (noun: string, names: string) =>
  ({api: 'type', flag: `Type of the ${noun}: ${names}.`, isFixed: true}) as const
const url = {api: 'url', flag: 'URL of the API of the service.'} as const
const protocol = {api: 'protocol', flag: 'Routing protocol: openfabric or ospf.', isFixed: true} as const

export const IPAM: EntryKind = {
  noun: 'IPAM plugin',
  topic: 'sdn',
  path: '/cluster/sdn/ipams',
  id: 'ipam',
  example: 'netbox',
  fields: {type: typeOf('IPAM plugin', 'netbox or phpipam'), url, token: {api: 'token', type: 'secret'}},
}

export const DNS_PLUGIN: EntryKind = {
  noun: 'DNS plugin',
  topic: 'sdn',
  path: '/cluster/sdn/dns',
  id: 'dns',
  example: 'powerdns',
  fields: {type: typeOf('DNS plugin', 'powerdns'), url, key: {api: 'key', type: 'secret'}},
}

export const CONTROLLER: EntryKind = {
  noun: 'SDN controller',
  topic: 'sdn',
  path: '/cluster/sdn/controllers',
  id: 'controller',
  example: 'evpn1',
  fields: {
    type: typeOf('SDN controller', 'evpn, bgp or isis'),
    asn: {api: 'asn', type: 'number', flag: 'Autonomous system number.'},
    peers: {api: 'peers', type: 'list', flag: 'IP addresses of the peers.'},
    node: {api: 'node', flag: 'Node of a BGP or IS-IS controller.'},
  },
}

export const FABRIC: EntryKind = {
  noun: 'SDN fabric',
  topic: 'sdn',
  path: '/cluster/sdn/fabrics/fabric',
  since: '9.0',
  id: 'id',
  example: 'mesh',
  fields: {
    protocol,
    prefix: {api: 'ip_prefix', flag: 'IPv4 network for the addresses of the nodes.'},
    prefix6: {api: 'ip6_prefix', flag: 'IPv6 network for the addresses of the nodes.'},
  },
}

export const FABRIC_NODE: EntryKind = {
  noun: 'fabric node',
  topic: 'sdn',
  path: '/cluster/sdn/fabrics/node/{fabric}',
  since: '9.0',
  id: 'node_id',
  idDescription: 'Name of the node.',
  example: 'pve1',
  fields: {
    protocol,
    address: {api: 'ip', flag: 'IPv4 address of the node in the fabric.'},
    address6: {api: 'ip6', flag: 'IPv6 address of the node in the fabric.'},
    interfaces: {api: 'interfaces', type: 'texts', flag: 'Interfaces of the node in the fabric, each like name=eno2.'},
  },
}
