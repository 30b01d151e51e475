import {expect} from 'chai'
import {toDesired} from '../../../../../src/autopilot/restore/recover/cluster/desired.js'
import {missingResourceOf} from '../../../../../src/autopilot/restore/recover/cluster/devices.js'
import {planHostFirewalls} from '../../../../../src/autopilot/restore/recover/cluster/firewall.js'
import {mapNodes, parseUserMap} from '../../../../../src/autopilot/restore/recover/cluster/mapping.js'
import {NetworkPlan} from '../../../../../src/autopilot/restore/recover/cluster/network.js'
import type {SavedResource} from '../../../../../src/autopilot/restore/recover/cluster/saved.js'
import {settingsAfter} from '../../../../../src/autopilot/restore/recover/cluster/settings-after.js'
import {planStorages} from '../../../../../src/autopilot/restore/recover/cluster/storages.js'
import type {TargetNode} from '../../../../../src/autopilot/restore/recover/cluster/target.js'
import {decodeItem, encodeItem, type Row} from '../../../../../src/domain/resource/firewall/items.js'
import type {Settings} from '../../../../../src/domain/resource/settings.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

const MANAGEMENT = {type: 'bridge', bridge_ports: 'eno1', cidr: '10.0.0.5/24', gateway: '10.0.0.1'}

function newNode(interfaces: Record<string, Settings> = {vmbr0: MANAGEMENT}): TargetNode {
  return {
    name: 'pve',
    address: '10.0.0.5',
    cpus: 4,
    memoryBytes: 2 ** 34,
    interfaces: new Map(Object.entries({eno1: {type: 'eth'}, eno2: {type: 'eth'}, ...interfaces})),
    storages: [
      {storage: 'local-zfs', type: 'zfspool', content: ['images'], active: true, enabled: true, shared: false},
    ],
    pools: ['zfspool tank'],
    pci: [
      {id: '0000:01:00.0', class: '0x030000', iommugroup: 1},
      {id: '0000:02:00.0', class: '0x020000', iommugroup: 2},
    ],
    usb: [],
  }
}

const resource = (kind: string, id: string, settings: Settings): SavedResource => ({kind, id, settings})
const oldInterface = (name: string, settings: Settings) => resource('interface', `pve1/${name}`, settings)
const OLD_LAN = oldInterface('vmbr0', {...MANAGEMENT, cidr: '192.0.2.2/24', gateway: '192.0.2.1'})

async function translate(saved: SavedResource[], node = newNode(), present: SavedResource[] = []) {
  const target = {nodes: [node], present, login: 'ops@pve!cli'}
  const nodes = mapNodes(['pve1'], target.nodes, new Map())
  const storages = await planStorages(saved, target, nodes, new Map(), async (_node, path) => path !== '/mnt/usb')
  return {saved, target, nodes, storages, network: new NetworkPlan(saved, target, nodes, new Map())}
}

describe('the --map flag of a recovery', () => {
  const old = {storage: ['local-lvm', 'nas'], bridge: ['vmbr1'], node: ['pve1', 'nas']}
  const available = {storage: ['local-zfs', 'local'], bridge: ['vmbr0'], node: ['pve']}

  it('accepts a value without its kind if the old name is unambiguous', () => {
    const map = expectOk(parseUserMap(['local-lvm=local-zfs', 'node:nas=pve'], old, available))
    expect([...map.storage, ...map.node]).to.eql([
      ['local-lvm', 'local-zfs'],
      ['nas', 'pve'],
    ])
  })

  for (const [value, message] of [
    ['local-lvm:local-zfs', 'expected KIND:OLD=NEW'],
    ['nas=local', 'nas is both a storage and a node'],
    ['bridge:vmbr9=vmbr0', 'the old cluster had no bridge named vmbr9'],
    ['local-lvm=tank', 'the new cluster has no storage named tank'],
    ['local-lvm=local,local-lvm=local-zfs', 'already mapped to local'],
  ] as const) {
    it(`rejects the mapping ${value}`, () => {
      expect(expectErr(parseUserMap([value], old, available)).message).to.contain(message)
    })
  }
})

describe('the network of a recovery', () => {
  it('gives a bridge only the ports that exist and are free, and no gateway', async () => {
    const wan = oldInterface('vmbr1', {type: 'bridge', bridge_ports: 'eno1 eno2 eno3', gateway6: 'fd00::1'})
    const {network} = await translate([OLD_LAN, wan])
    expect(network.resources()).to.eql([resource('interface', 'pve/vmbr1', {type: 'bridge', bridge_ports: 'eno2'})])
    expect(network.manual[0]?.message).to.contain('eno1').and.to.contain('eno3')
  })

  it('keeps WAN guests off a new management bridge with the same name, also when resumed', async () => {
    const saved = [OLD_LAN, oldInterface('vmbr1', {type: 'bridge', bridge_ports: 'eno2'})]
    const {network} = await translate(saved, newNode({vmbr1: MANAGEMENT}))
    expect([network.bridge('pve1', 'vmbr0'), network.bridge('pve1', 'vmbr1')]).to.eql(['vmbr1', 'vmbr2'])
    const resumed = await translate(saved, newNode({vmbr1: MANAGEMENT, vmbr2: network.resources()[0]?.settings ?? {}}))
    expect(resumed.network.resources()).to.eql(network.resources())
  })

  it('does not take the VLAN of the new address as a port', async () => {
    const node = newNode({
      vmbr0: {type: 'bridge', bridge_ports: 'eno1'},
      'vmbr0.10': {type: 'vlan', cidr: '10.0.0.5/24'},
    })
    const {network} = await translate(
      [OLD_LAN, oldInterface('vmbr1', {type: 'bridge', bridge_ports: 'eno1.10 eno1.20'})],
      node,
    )
    expect(network.resources()[0]?.settings).to.eql({type: 'bridge', bridge_ports: 'eno1.20'})
  })

  it('leaves out an address in the network of the new node', async () => {
    const {network} = await translate([OLD_LAN, oldInterface('vmbr1', {type: 'bridge', cidr: '10.0.0.9/16'})])
    expect(network.resources()[0]?.settings).to.eql({type: 'bridge'})
  })

  it('creates an isolated bridge for a guest whose bridge is not in the export', async () => {
    const {network} = await translate([])
    expect([network.bridge('pve1', 'vmbr0'), network.bridge('pve1', 'vmbr5')]).to.eql(['vmbr0', 'vmbr5'])
    expect(network.resources().map(({id}) => id)).to.eql(['pve/vmbr5'])
  })
})

describe('the storages of a recovery', () => {
  it('adds a surviving pool, maps a lost one, and disables a folder whose disk is missing', async () => {
    const node = newNode()
    const {storages} = await translate(
      [
        resource('storage', 'tank', {type: 'zfspool', pool: 'tank', content: 'images', nodes: 'pve1'}),
        resource('storage', 'fast', {type: 'zfspool', pool: 'fast', content: 'images'}),
        resource('storage', 'usb', {type: 'dir', path: '/mnt/usb', content: 'images'}),
      ],
      node,
    )
    expect(storages.resources.map(({id, settings}) => [id, settings['nodes'], settings['disable']])).to.eql([
      ['tank', 'pve', undefined],
      ['usb', undefined, '1'],
    ])
    const targets = ['tank', 'fast', 'usb'].map((name) => storages.place(name, node, 'images')?.to)
    expect(targets).to.eql(['tank', 'local-zfs', 'local-zfs'])
  })
})

describe('the devices of a recovered guest', () => {
  const host = {node: newNode(), mappings: [], pathExists: async () => true, hasVolume: async () => false}
  for (const [key, value, isDropped] of [
    ['hostpci0', '01:00,pcie=1', false],
    ['hostpci0', '0000:02:00.0', true],
    ['hostpci0', 'mapping=gpu', true],
    ['usb0', 'host=10c4:ea60', false],
    ['scsi1', '/dev/disk/by-id/ata-1', false],
    ['scsi1', '/dev/sdb,backup=0', true],
    // Its data is in the backup, and comes back as a volume.
    ['scsi1', '/dev/sdb', false],
    ['ide2', 'local:iso/debian.iso,media=cdrom', true],
    ['affinity', '2-7', true],
  ] as const) {
    it(`${isDropped ? 'leaves out' : 'keeps'} the line ${key}: ${value}`, async () => {
      const lack = await missingResourceOf('qemu', key, value, host)
      expect(lack !== undefined && lack.isKept !== true).to.equal(isDropped)
    })
  }
})

describe('the firewall and permissions of a recovery', () => {
  const drop = (values: Row) => encodeItem({rows: [{type: 'in', action: 'DROP', enable: '1', ...values}]})
  for (const [situation, settings, address, isOn] of [
    ['this machine is in the network of the node', {rules: drop({proto: 'tcp', dport: '23'})}, '10.0.0.7', true],
    ['this machine is in another network', {}, '10.8.0.7', false],
    ['a rule drops the API port', {rules: drop({proto: 'tcp', dport: '8000:9000'})}, '10.0.0.7', false],
    [
      'local_network is the old one',
      {'alias:local_network': encodeItem({cidr: '192.0.2.0/24', rows: []})},
      '10.0.0.7',
      false,
    ],
  ] as const) {
    it(`${isOn ? 'switches the firewall on' : 'leaves the firewall off'} if ${situation}`, async () => {
      const translation = await translate([resource('firewall', 'cluster', {enable: '1', ...settings})])
      const {manual, rules} = planHostFirewalls(translation, {endpoint: '10.0.0.5', addresses: [address]})
      expect(rules[0]?.settings['enable'] === '1').to.equal(isOn)
      expect(manual).to.have.length(isOn ? 0 : 1)
    })
  }

  it('merges the rules of several nodes, and keeps the existing ones in front', () => {
    const rules = (dport: string) => ({rules: drop({dport})})
    const [merged] = toDesired(['1', '2', '1'].map((port) => resource('firewall', 'node/pve', rules(port))))
    const {rows} = decodeItem(merged?.patch(rules('3'))['rules'] ?? '')
    expect(rows.map(({dport}) => dport)).to.eql(['3', '1', '2'])
  })

  it('completes a firewall rule that an interrupted recovery has added but not enabled', () => {
    const rule = {type: 'in', action: 'ACCEPT', dport: '22', proto: 'tcp', enable: '1'}
    const [saved] = toDesired([resource('firewall', 'cluster', {rules: encodeItem({rows: [rule]})})])
    const patch = saved?.patch({rules: encodeItem({rows: [{...rule, enable: '0'}]})})
    expect(decodeItem(patch?.['rules'] ?? '').rows).to.eql([rule])
  })

  it('maps the paths of permissions, and gives the login no other role', async () => {
    const acl = resource('acl', '/nodes/pve1', {'user ann@pve': ['PVEAuditor'], 'group ops': ['NoAccess']})
    const translation = await translate([acl], newNode(), [resource('user', 'ops@pve', {groups: 'ops'})])
    const {manual, resources} = settingsAfter(translation, new Map())
    expect(resources).to.eql([resource('acl', '/nodes/pve', {'user ann@pve': ['PVEAuditor']})])
    expect(manual[0]?.message).to.contain('group ops')
  })
})
