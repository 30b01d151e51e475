import {expect} from 'chai'
import {parse} from 'yaml'
import {groupsOf} from '../../../src/domain/guest/hosts.js'
import type {HostList} from '../../../src/services/guest/hosts.js'
import type {SimulatorOptions} from '../../../src/simulator/start-simulator.js'
import {HOSTILE_HOST_NAMES, hostileGuests} from '../../helpers/guests/hostile-guests.js'
import {lab} from '../../helpers/placement/lab.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const AGENT = '/nodes/*/qemu/100/agent/network-get-interfaces'
const NIC_MAC = 'bc:24:11:00:01:00'
const OTHER_MAC = '02:42:00:00:00:01'

const addresses = ({hosts}: HostList) => Object.fromEntries(hosts.map(({address, name}) => [name, address]))

describe('inventory and ssh-config', () => {
  let running: TestCluster | undefined
  const start = async (options: SimulatorOptions = {}) => (running = await startCluster(options))

  afterEach(async () => {
    await running?.stop()
    running = undefined
  })

  function configure({simulator}: TestCluster, vmid: number, config: Record<string, string>): void {
    const guests = simulator.world.store.of('guests')
    guests.update(vmid, {config: {...guests.get(vmid)!.config, ...config}})
  }

  for (const pveVersion of ['8.4', '9.3'] as const) {
    it(`inventory lists reported and static addresses on ${pveVersion}, and warns about guests without one`, async () => {
      const cluster = await start({pveVersion})
      configure(cluster, 101, {agent: '0', ipconfig0: 'ip=192.0.2.101/24'})
      configure(cluster, 102, {agent: '0'})
      configure(cluster, 103, {ipconfig0: 'ip=192.0.2.101/24'})
      const {exitCode, json, stderr} = await cluster.run(['inventory', '--json'])
      expect(exitCode).to.equal(0)
      expect(addresses(json())).to.deep.equal({
        db: '10.0.0.101',
        git: '192.0.2.101',
        scratch: '192.0.2.101',
        dns: '192.0.2.2',
        proxy: '192.0.2.3',
      })
      expect(json<HostList>().skipped.map(({name}) => name)).to.deep.equal(['ci', 'playground'])
      expect(stderr).to.contain('skipped ci (VM 102)').and.to.contain('skipped playground (container 202)')
      expect(stderr).to.contain('git and scratch have the same address')
    })
  }

  it('inventory never uses the address of a tunnel, a container network or the local host', async () => {
    const cluster = await start()
    const nic = (name: string, mac: string, ...ips: string[]) => ({
      name,
      'hardware-address': mac,
      'ip-addresses': ips.map((ip) => ({'ip-address': ip})),
    })
    const unusable = [
      nic('docker0', OTHER_MAC, '172.17.0.1'),
      nic('cni0', OTHER_MAC, '10.42.0.1'),
      nic('ztabcdef', OTHER_MAC, '10.147.17.1'),
      nic('tailscale0', '00:00:00:00:00:00', '100.64.0.1'),
      nic('enso-vpn', '00:00:00:00:00:00', '10.8.0.1'),
      nic('eth0', NIC_MAC, '127.0.0.2', '::ffff:127.0.0.1', '169.254.0.1', 'fe80::1', '{{7*7}}', '192.0.2.1\nUser x'),
    ]
    const chosen = async (...more: object[]) => {
      await cluster.simulator.faults.add({
        kind: 'answer',
        path: AGENT,
        data: JSON.stringify({result: [...unusable, ...more]}),
      })
      return addresses((await cluster.run(['inventory', '-l', 'name=db', '--json'])).json())['db']
    }

    const bridge = nic('br0', OTHER_MAC, '192.0.2.7')
    expect(await chosen()).to.equal(undefined)
    expect(await chosen(bridge)).to.equal('192.0.2.7')
    expect(await chosen(bridge, nic('eth1', NIC_MAC, '2001:db8::1%h'))).to.equal('2001:db8::1')
  })

  it('inventory lists the other guests while more agents hang than there are connections', async () => {
    const cluster = await start({
      fixture: lab(10, (guest, index) => ({
        ...guest,
        node: `pve${(index % 3) + 1}`,
        agent: true,
        config: {...guest.config, agent: '1', net0: `virtio=${NIC_MAC}`, ipconfig0: `ip=192.0.2.${index + 1}/24`},
      })),
    })
    cluster.intercept = ({path}) =>
      /\/100[0-7]\/agent\//.test(path) ? {holdRequest: () => new Promise(() => {})} : undefined
    const {exitCode, json} = await cluster.run(['inventory', '--timeout', '2s', '--json'])
    expect(exitCode).to.equal(0)
    const sources = json<HostList>().hosts.map(({addressSource}) => addressSource)
    expect(sources).to.deep.equal([...Array.from({length: 8}, () => 'config'), 'agent', 'agent'])
  })

  it('an offline node gives exit code 9, a warning for Ansible, and an error if no host is left', async () => {
    const cluster = await start()
    await cluster.simulator.faults.add({kind: 'node-offline', node: 'pve3'})
    await cluster.simulator.advance(600)
    const file = await cluster.run(['ssh-config'])
    expect(file.exitCode).to.equal(9)
    expect(file.stdout).to.contain('Host db.pve\n')
    const dynamic = await cluster.run(['inventory', '--list'])
    expect(dynamic.exitCode).to.equal(0)
    expect(dynamic.stderr).to.contain('the guests of pve3 are missing')
    expect(await cluster.run(['inventory', '--list', '-l', 'name=ci'])).to.include({exitCode: 8, stdout: ''})
  })

  it('missing privileges do not look like an empty cluster', async () => {
    const cluster = await start()
    const token = (id: string, last: number) => ({
      env: {HOMELAB_TOKEN_ID: id, HOMELAB_TOKEN_SECRET: `aaaaaaaa-0000-4000-8000-00000000000${last}`},
    })
    const separated = token('automation@pve!separated', 3)
    expect(await cluster.run(['inventory', '--list'], separated)).to.include({exitCode: 4, stdout: ''})

    const grant = ['path=/vms/200', 'roles=PVEAuditor', 'tokens=automation@pve!separated']
    await cluster.run(['api', 'put', '/access/acl', ...grant.flatMap((parameter) => ['-d', parameter])])
    const partial = await cluster.run(['inventory', '-o', 'name'], separated)
    expect(partial).to.include({exitCode: 0, stdout: 'dns\n'})
    expect(partial.stderr).to.contain('guests may be missing')

    // Since Proxmox VE 9, PVEAuditor may query guest agents.
    await cluster.run(['api', 'post', '/access/roles', '-d', 'roleid=NoAgent', '-d', 'privs=VM.Audit'])
    const grantAll = ['path=/vms', 'roles=NoAgent', 'tokens=automation@pve!separated']
    await cluster.run(['api', 'put', '/access/acl', ...grantAll.flatMap((parameter) => ['-d', parameter])])
    const withoutAgents = await cluster.run(['inventory', '--json'], separated)
    expect(withoutAgents.exitCode).to.equal(9)
    expect(withoutAgents.stderr).to.contain('VM.GuestAgent.Audit')
  })

  it('hostile guests get unique host names and add no template, directive or token', async () => {
    const cluster = await start({fixture: hostileGuests})
    const inventory = await cluster.run(['inventory', '-o', 'yaml'])
    const {children, hosts} = parse(inventory.stdout, {version: '1.1'}).all
    expect(Object.keys(hosts)).to.deep.equal(HOSTILE_HOST_NAMES)
    for (const group of Object.keys(children)) {
      expect(group)
        .to.match(/^[a-z]\w+$/)
        .and.not.be.oneOf(HOSTILE_HOST_NAMES)
    }

    expect(inventory.stdout).not.to.match(/\{[{%#]|lookup/)
    expect(inventory.stderr).to.contain('Web (VM 301): ignored its invalid cloud-init user')

    const {stdout} = await cluster.run(['ssh-config'])
    for (const line of stdout.split('\n')) {
      expect(line).to.match(/^(?:|# [\w :]+|Host [\w.-]+\.pve| {2}(?:HostName|HostKeyAlias|User) \w[\w.:-]*)$/)
    }

    expect((await cluster.run(['ssh-config', '-l', 'vmid=300', '-o', 'name'])).stdout).to.equal('web_300.pve\n')
  })

  it('different tags never share an Ansible group', () => {
    const extend = (words: string[]) => words.flatMap((word) => ['_', '-', '.', '2e', 'a'].map((end) => word + end))
    const tags: string[] = []
    for (let words = ['']; words.length < 1000; tags.push(...words)) words = extend(words)

    const host = {name: 'a', address: '', addressSource: 'config', vmid: 100, type: 'qemu', status: 'running'} as const
    const groups = groupsOf({...host, tags})
    expect(new Set(groups).size).to.equal(groups.length)
  })
})
