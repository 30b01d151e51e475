import fs from 'node:fs'
import {expect} from 'chai'
import type {Values} from '../../../src/domain/entry/kind.js'
import {demo, empty} from '../../../src/simulator/fixtures/demo.js'
import type {Fixture} from '../../../src/simulator/fixtures/fixture.js'
import type {SimulatorOptions} from '../../../src/simulator/start-simulator.js'
import {useHomelab} from '../../helpers/fixture.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'
import {expectOk} from '../../helpers/result.js'

const nic = (iface: string, priority: number) => ({
  iface,
  type: 'eth',
  method: 'manual',
  method6: 'manual',
  families: ['inet'],
  exists: 1,
  priority,
})
const FIXTURE: Fixture = {
  ...demo,
  networks: [
    nic('eno1', 3),
    nic('eno2', 4),
    {...nic('eno3', 5), method: 'dhcp'},
    {...empty.networks![1]!, priority: 6},
  ],
}

const iface = (name: string, text: string, node = 'pve1') => `{kind: interface, name: ${name}, node: ${node}, ${text}}`
const bridge = (name: string, node = 'pve1') => iface(name, 'type: bridge, autostart: true', node)

/** Moves the port, the address and the gateway of vmbr0 to a new bridge on a bond, with jumbo frames. */
const MOVE = [
  iface('vmbr0', 'ports: null, address: null, gateway: null'),
  iface('eno1', 'mtu: 9000'),
  iface('bond0', 'type: bond, members: [eno2, eno1], bondMode: active-backup, mtu: 9000, autostart: true'),
  iface('br1', 'type: bridge, ports: bond0, vlanAware: true, mtu: 9000, autostart: true, comment: uplink'),
  iface('br1.20', 'type: vlan, address: 192.0.2.11/24, gateway: 192.0.2.1, autostart: true'),
]
const SDN = [
  '{kind: sdn-zone, name: lab, type: simple, ipam: pve, dhcp: dnsmasq, nodes: [pve2, pve1]}',
  '{kind: sdn-vnet, name: guests, zone: lab, comment: Guests}',
  "{kind: sdn-subnet, name: 10.9.0.0/24, vnet: guests, gateway: 10.9.0.1, snat: true, dhcpRange: ['start-address=10.9.0.50,end-address=10.9.0.99']}",
]
const SDN_PATHS = ['zones', 'vnets', 'vnets/guests/subnets'].map((end) => `/cluster/sdn/${end}`)

describe('nodes, interfaces and the SDN in resource files', () => {
  const homelab = useHomelab({
    cluster: {fixture: FIXTURE},
    defaults: () => folder.runOptions(),
  })
  let folder: ResourceFolder

  const restart = async (options: SimulatorOptions = {}) => {
    folder.cluster = await homelab.startCluster({fixture: FIXTURE, ...options})
  }

  beforeEach(() => {
    folder = new ResourceFolder(homelab.cluster)
  })
  afterEach(() => folder.remove())

  const write = (documents: readonly string[]) => folder.write('all.yaml', documents.join('\n---\n'))
  const writesOfUndo = () => writesDuring(homelab.cluster, () => homelab.run('undo --yes'))

  /** Returns the write requests. */
  const succeeds = (command: () => ReturnType<ResourceFolder['run']>) =>
    writesDuring(homelab.cluster, async () => {
      const {exitCode, stderr, stdout} = await command()
      expect(exitCode, stdout + stderr).to.equal(0)
    })
  const apply = (...documents: string[]) => succeeds(() => write(documents).apply())

  /** Returns the error message of a run that must not write. */
  async function refusal(...documents: string[]): Promise<string> {
    let text = ''
    const writes = await writesDuring(homelab.cluster, async () => {
      const {exitCode, stderr} = await write(documents).apply()
      expect(exitCode, stderr).not.to.equal(0)
      text = stderr.replaceAll(/\s+/g, ' ')
    })
    expect(writes).to.deep.equal([])
    return text
  }

  /** The answers of the API without generated values, and the staged changes of a node. */
  async function raw(...paths: string[]) {
    const {connection} = pveFor(homelab.cluster)
    const replies = await Promise.all(paths.map((path) => connection.request('get', path, {})))
    return replies.map((reply) => {
      const {changes = '', data} = expectOk(reply)
      const rows = [data as Values].flat().map(({active: _, digest: _digest, priority: _priority, ...row}) => row)
      return {changes, rows: rows.sort((a, b) => String(a['iface']).localeCompare(String(b['iface']), 'en'))}
    })
  }

  const network = async (node = 'pve1') => (await raw(`/nodes/${node}/network`))[0]!
  const row = async (name: string) => (await network()).rows.find((found) => found['iface'] === name)

  /** Lets the write with this number reach the server, and fails its answer and all later writes. */
  function dieAt(number: number): void {
    const broken = {status: 500, reason: 'killed', body: ''}
    let count = 0
    homelab.cluster.intercept = ({method}) => {
      if (method === 'GET' || ++count < number) return undefined
      return count === number ? {replace: broken} : {answer: broken}
    }
  }

  async function interrupted(number: number, documents: readonly string[]): Promise<void> {
    dieAt(number)
    expect((await write(documents).apply()).exitCode).not.to.equal(0)
    homelab.cluster.intercept = undefined
  }

  for (const version of ['8.4', '9.3'] as const) {
    it(`recreates the raw answers from an export on ${version}`, async () => {
      await restart({pveVersion: version})
      const paths = [
        ...['network', 'dns', 'config'].map((end) => `/nodes/pve1/${end}`),
        ...SDN_PATHS,
        '/cluster/sdn/controllers',
      ]
      await apply(
        '{kind: node, name: pve1, dnsServers: [192.0.2.53, 192.0.2.54], searchDomain: home.arpa, timeZone: Asia/Tokyo, description: Rack, options: {startall-onboot-delay: 30}}',
        '{kind: sdn-controller, name: evpn1, type: evpn, asn: 65000, peers: [192.0.2.11, 192.0.2.12]}',
        iface(
          'vmbr1',
          'type: bridge, ports: eno2, vlanAware: true, vlans: 10-20, address6: "2001:db8::2/64", comment: "a\\nb"',
        ),
        iface('vlan7', 'type: vlan, vlanDevice: vmbr1, autostart: true'),
        ...SDN,
      )
      const before = await raw(...paths)
      write([])
      for (const kind of ['node', 'interface', 'sdn-controller', 'sdn-zone', 'sdn-vnet', 'sdn-subnet']) {
        await folder.export(kind)
      }

      expect(await succeeds(() => folder.apply())).to.deep.equal([])

      await restart({pveVersion: version})
      await succeeds(() => folder.apply())
      expect(await raw(...paths)).to.deep.equal(before)
      expect(await row('vmbr1')).not.to.have.property('autostart')
      expect(folder.read('nodes/pve1.yaml')).to.contain('timeZone: Asia/Tokyo')
    })
  }

  it('changes one DNS setting of a node, removes another with null, and keeps the rest', async () => {
    await apply('{kind: node, name: pve1, searchDomain: home.arpa, description: Rack}')
    await apply('{kind: node, name: pve1, dnsServers: 192.0.2.53, description: null}')
    const [dns, config] = await raw('/nodes/pve1/dns', '/nodes/pve1/config')
    expect([dns?.rows, config?.rows]).to.deep.equal([[{dns1: '192.0.2.53', search: 'home.arpa'}], [{}]])
  })

  it('names every impossible change before the first write', async () => {
    const text = await refusal(
      '{kind: node, name: pve9}',
      '{kind: node, name: pve2, absent: true}',
      '{kind: node, name: pve1, timeZone: Mars/Olympus}',
      bridge('vmbr1', 'pve9'),
      iface('eno9', 'type: eth'),
      iface('eno2', 'absent: true'),
      iface('eno3', 'comment: uplink'),
      iface('vmbr2', 'type: bridge, ports: eno1, gateway: 192.0.2.2, vlans: 5, options: {bridge_stp: "on"}'),
      iface('vmbr8.5', 'type: vlan'),
      '{kind: sdn-vnet, name: guests, zone: nosuch}',
    )
    for (const part of [
      'node pve9: node "pve9" not found',
      'pve9/vmbr1: node "pve9" not found',
      'a node cannot be deleted',
      'timeZone: must be the name of a time zone',
      'no such physical interface',
      'a physical interface cannot be deleted',
      'would drop "method: dhcp"',
      'eno1 belongs to vmbr0',
      'vmbr0 has a gateway',
      'needs vlanAware: true',
      'options.bridge_stp: cannot be set through the API',
      'no interface vmbr8',
      'sdn-zone nosuch does not exist',
    ]) {
      expect(text).to.contain(part)
    }
  })

  it('keeps the address and the raw lines of an interface when its comment changes', async () => {
    const before = await row('vmbr0')
    await apply(iface('vmbr0', 'comment: LAN'))
    expect(await row('vmbr0')).to.deep.equal({...before, comments: 'LAN\n'})
  })

  it('reloads although the server has added autostart to the members of a handwritten bond', async () => {
    const bond = {...nic('bond0', 7), type: 'bond', slaves: 'eno2'}
    await restart({fixture: {...FIXTURE, networks: [...FIXTURE.networks!, bond]}})
    expect(await apply(bridge('vmbr1'))).to.include('PUT /nodes/pve1/network')
  })

  it('stages all changes, and then reloads each node once, the connected node last', async () => {
    const writes = await apply(bridge('vmbr1'), bridge('vmbr2'), bridge('vmbr1', 'pve2'))
    expect(writes.slice(3)).to.deep.equal(['PUT /nodes/pve2/network', 'PUT /nodes/pve1/network'])
  })

  it('moves a port and the gateway to another bridge, and undoes that', async () => {
    const before = await network()
    await apply(...MOVE)
    expect(await row('br1.20')).to.include({gateway: '192.0.2.1'})
    await homelab.run('undo --yes')
    expect(await network()).to.deep.equal(before)
  })

  for (const [title, documents, paths] of [
    ['interfaces', MOVE, ['/nodes/pve1/network']],
    ['the SDN', SDN, SDN_PATHS],
  ] as const) {
    it(`finishes the changes of ${title} after an interruption at any write`, async () => {
      const {length} = await apply(...documents)
      const expected = await raw(...paths)
      for (let number = 1; number <= length; number++) {
        await restart()
        await interrupted(number, documents)
        await apply(...documents)
        expect(await raw(...paths), `write ${number}`).to.deep.equal(expected)
        expect((await folder.diff('--json')).stdout, `write ${number}`).not.to.contain('"pending"')
      }
    })
  }

  it('apply reloads the network again until a failed reload succeeds', async () => {
    await homelab.cluster.simulator.faults.add({
      kind: 'task-fail',
      type: 'srvreload',
      text: 'ifreload failed',
      times: 2,
    })
    expect((await write([bridge('vmbr5')]).apply()).exitCode).to.equal(7)
    expect((await folder.diff()).stdout).to.contain('the last reload failed')
    expect((await folder.apply()).exitCode).to.equal(7)
    expect(await apply(bridge('vmbr5'))).to.deep.equal(['PUT /nodes/pve1/network'])
    expect(await apply(bridge('vmbr5'))).to.deep.equal([])
  })

  it('apply reloads the SDN again until every node has reloaded', async () => {
    await homelab.cluster.simulator.faults.add({
      kind: 'task-fail',
      type: 'srvreload',
      text: 'ifreload failed',
      times: 1,
    })
    expect((await write(SDN).apply()).exitCode).to.equal(7)
    expect(await apply(...SDN)).to.deep.equal(['PUT /cluster/sdn'])
    expect(await apply(...SDN)).to.deep.equal([])
  })

  for (const seesTasks of [true, false]) {
    it(`sdn apply names each failed reload, ${seesTasks ? 'with' : 'without'} access to the nodes' tasks`, async () => {
      const answer = {status: 200, reason: 'OK', body: '{"data":[]}'}
      homelab.cluster.intercept = ({path}) => (!seesTasks && /\/tasks(?:\?|$)/.test(path) ? {answer} : undefined)
      await homelab.cluster.simulator.faults.add({
        kind: 'task-fail',
        type: 'srvreload',
        text: 'no such device',
        times: 2,
      })
      await homelab.run('sdn zone create lab --type simple')
      const {error} = await homelab.json('sdn apply --yes', {exitCode: 7})
      expect(error.message).to.equal('the network reload failed on pve1: no such device; on pve2: no such device')
      await homelab.run('sdn zone create office --type simple --apply --yes')
    })
  }

  it('sdn apply warns about a node that is offline', async () => {
    await homelab.cluster.simulator.powerOff('pve3')
    await homelab.cluster.simulator.advance(60)
    await homelab.run('sdn zone create lab --type simple')
    const {stderr} = await homelab.run('sdn apply --yes')
    expect(stderr).to.contain('pve3 is offline and has not reloaded its network')
  })

  it('takes back what it has staged when a write fails', async () => {
    const before = await raw('/nodes/pve1/network', '/nodes/pve2/network')
    const {stderr} = await write([
      bridge('vmbr1', 'pve2'),
      bridge('vmbr1'),
      iface('vmbr1.5', 'type: vlan, mtu: 9000'),
    ]).apply()
    expect(stderr).to.contain('mtu 1500 is lower')
    expect(await raw('/nodes/pve1/network', '/nodes/pve2/network')).to.deep.equal(before)

    expect(
      (await write([...SDN.slice(0, 2), '{kind: sdn-vnet, name: tagged, zone: lab, tag: 5}']).apply()).stderr,
    ).to.contain('tag')
    expect((await raw('/cluster/sdn/zones'))[0]?.rows).to.deep.equal([])
  })

  it('reports staged values as pending, and refuses to reload them', async () => {
    await homelab.run('network set vmbr0 --node pve1 --comment theirs')
    const {exitCode, stdout} = await write([iface('vmbr0', 'comment: theirs')]).diff('--json')
    expect(exitCode).to.equal(0)
    expect(JSON.parse(stdout).resources[0].pending).to.deep.equal({until: 'reload', keys: ['comment']})
    expect(await refusal(bridge('vmbr1'))).to.contain('network revert --node pve1')
    expect(await refusal(SDN[0]!)).to.contain('pve1 has staged network changes')
    await apply(bridge('vmbr1', 'pve2'))

    await homelab.run('sdn zone create theirs --type simple')
    expect(await refusal(SDN[0]!)).to.contain('the SDN has staged changes')
  })

  it('does not mistake the changes of others for those of an interrupted run', async () => {
    const ours = [iface('vmbr0', 'comment: ours'), bridge('vmbr1')]
    await interrupted(2, ours)
    expect(await refusal(bridge('vmbr2'))).to.contain('has staged network changes')
    await homelab.run('network set eno2 --node pve1 --mtu 1400')
    expect(await refusal(...ours)).to.contain('has staged network changes')
    await homelab.run('network revert --node pve1 --yes')
    await homelab.run('network set vmbr0 --node pve1 --comment theirs')
    expect(await refusal(...ours)).to.contain('has staged network changes')
  })

  it('reloads for an undo only if the change was in effect', async () => {
    const before = await network()
    await homelab.run('network set vmbr0 --node pve1 --comment LAN')
    expect(await writesOfUndo()).not.to.include('PUT /nodes/pve1/network')
    expect(await network()).to.deep.equal(before)

    await homelab.run('network set vmbr0 --node pve1 --comment LAN')
    await homelab.run('network apply --node pve1 --yes')
    expect(await writesOfUndo()).to.include('PUT /nodes/pve1/network')
    expect(await network()).to.deep.equal(before)
  })

  it('undoes a half-staged run without a reload, even without its record', async () => {
    const before = await network()
    await interrupted(4, MOVE)
    fs.rmSync(`${folder.configDir}/state/staged`, {recursive: true})
    expect(await writesOfUndo()).not.to.include('PUT /nodes/pve1/network')
    expect(await network()).to.deep.equal(before)
  })

  it('deletes SDN objects in order, and refuses to delete one that is in use', async () => {
    await apply(...SDN)
    const absent = SDN.map((document) => document.replace(/}$/, ', absent: true}'))
    expect(await refusal(absent[0]!)).to.contain('is used by sdn-vnet guests')
    const writes = await apply(...absent)
    expect(writes.map((request) => request.split(' ')[0])).to.deep.equal(['DELETE', 'DELETE', 'DELETE', 'PUT'])
  })

  it('creates fabrics and plugins, and exports no secret', async () => {
    await restart({pveVersion: '9.3'})
    fs.writeFileSync(`${folder.path}/token.txt`, 'very-secret', {mode: 0o600})
    await apply(
      '{kind: sdn-ipam, name: box, type: netbox, url: "https://box.example", tokenFile: token.txt}',
      '{kind: sdn-dns, name: pdns, type: powerdns, url: "https://dns.example", keyFile: token.txt}',
      '{kind: sdn-fabric, name: mesh, protocol: openfabric, prefix: 10.8.0.0/24}',
      '{kind: sdn-fabric-node, name: pve1, fabric: mesh, protocol: openfabric, address: 10.8.0.1, interfaces: [name=eno2]}',
    )
    await apply(
      '{kind: sdn-fabric, name: mesh, options: {hello_interval: 3}}',
      '{kind: sdn-fabric-node, name: pve1, fabric: mesh, address: 10.8.0.2}',
    )
    const {stdout} = await homelab.run('export')
    expect(stdout).to.contain('box.example').and.contain('10.8.0.2').and.not.contain('very-secret')
  })

  it('undoes the creation of an interface while another node is offline', async () => {
    await restart({offline: ['pve3']})
    await homelab.run('network create vmbr5 --node pve1 --type bridge')
    expect((await homelab.run('undo --yes')).stdout).to.contain('ok: 1 deleted')
  })

  it('switches VLAN awareness off with "network set" and "network create"', async () => {
    await homelab.run('network create vmbr5 --node pve1 --type bridge --no-vlan-aware')
    await homelab.run('network create vmbr6 --node pve1 --type bridge --vlan-aware')
    await homelab.run('network set vmbr6 --node pve1 --no-vlan-aware')
    const {stdout} = await homelab.run('export interface pve1/vmbr5 pve1/vmbr6')
    expect(stdout).to.contain('vmbr6').and.not.to.contain('vlanAware')
  })

  it('leaves the password of a wireless network out of an export', async () => {
    const options = ['wpa-ssid home', 'wpa-key-mgmt WPA-PSK', 'wpa-psk open sesame', 'wireless-key1 sesame']
    await restart({fixture: {...FIXTURE, networks: [...FIXTURE.networks!, {...nic('wlan0', 7), options}]}})
    await folder.export('interface')
    const {stdout} = await homelab.run('export interface')
    expect(stdout).to.contain('wpa-key-mgmt WPA-PSK').and.not.to.contain('sesame')
    expect((await folder.diff()).exitCode).to.equal(0)
  })

  it('reports what is offline or hidden from the login as unknown', async () => {
    await restart({offline: ['pve3']})
    const actions = async (env = {}) => {
      const {stdout} = await homelab.run('diff -f cluster --json', {env, exitCode: 1})
      return (JSON.parse(stdout).resources as Values[]).map(({action}) => action)
    }

    write(['{kind: node, name: pve3}', bridge('vmbr0', 'pve3')])
    expect(await actions()).to.deep.equal(['unknown', 'unknown'])

    const created = await pveFor(homelab.cluster).connection.request('post', '/access/users/root@pam/token/blind', {})
    const secret = String((expectOk(created).data as Values)['value'])
    write([bridge('vmbr0'), ...SDN])
    expect(new Set(await actions({HOMELAB_TOKEN_ID: 'root@pam!blind', HOMELAB_TOKEN_SECRET: secret}))).to.deep.equal(
      new Set(['unknown']),
    )
  })
})
