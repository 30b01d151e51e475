import {expect} from 'chai'
import type {Json} from '../../../src/simulator/kernel/pve-error.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

const MAC = 'BC:24:11:00:01:00'
const address = (text: string, prefix: number) => ({
  'ip-address': text,
  'ip-address-type': text.includes(':') ? 'ipv6' : 'ipv4',
  prefix,
})
const INSIDE: Json = [
  {name: 'lo', 'hardware-address': '00:00:00:00:00:00', 'ip-addresses': [address('127.0.0.1', 8)]},
  {name: 'docker0', 'hardware-address': '02:42:00:00:00:01', 'ip-addresses': [address('172.17.0.1', 16)]},
  {name: 'wg0', 'ip-addresses': [address('198.51.100.2', 24)]},
  {
    name: 'ens18',
    'hardware-address': MAC.toLowerCase(),
    'ip-addresses': [address('fe80::1', 64), address('2001:db8::100', 64), address('192.0.2.100', 24)],
  },
  {name: 'down0', 'hardware-address': '02:00:00:00:00:09'},
]

for (const pveVersion of RELEASES) {
  describe(`the address of a guest on ${pveVersion}`, () => {
    let cluster: TestCluster

    before(async () => {
      cluster = await startCluster({pveVersion})
      cluster.simulator.world.store.of('guests').update(100, {behaviour: {agent: {'network-get-interfaces': INSIDE}}})
    })
    after(() => cluster.stop())

    const vm = (...args: string[]) => cluster.run(['proxmox', 'vm', 'ip', ...args])
    const lxc = (...args: string[]) => cluster.run(['proxmox', 'lxc', 'ip', ...args])

    it('the address of the first NIC is the only output on stdout', async () => {
      expect(await vm('db')).to.deep.include({stdout: '192.0.2.100\n', stderr: '', exitCode: 0})
    })

    it('an address can be selected by NIC, network and family', async () => {
      expect(await vm('db', '--net', '0', '--family', '6')).to.include({stdout: '2001:db8::100\n'})
      expect(await vm('db', '--cidr', '198.51.100.0/24')).to.include({stdout: '198.51.100.2\n'})
      expect(await vm('db', '--all')).to.include({stdout: '192.0.2.100\n2001:db8::100\n198.51.100.2\n'})
      expect(await vm('db', '--net', 'net0', '--all', '--link-local')).to.include({
        stdout: '192.0.2.100\n2001:db8::100\nfe80::1\n',
      })
    })

    it('--json includes the details of an address', async () => {
      expect((await vm('db', '--json')).json()).to.deep.equal({
        vmid: 100,
        name: 'db',
        type: 'qemu',
        address: '192.0.2.100',
        family: 4,
        prefixLength: 24,
        interface: 'ens18',
        mac: MAC,
        net: 'net0',
        source: 'agent',
      })
      expect((await vm('db', '--all', '--cidr', '10.0.0.0/8', '--json')).json()).to.deep.equal([])
    })

    it('no matching address exits with 5', async () => {
      expect((await vm('db', '--cidr', '10.0.0.0/8', '--json')).json().error).to.include({
        code: 'not-found',
        exitCode: 5,
      })
      expect(await vm('db', '--net', '7')).to.include({exitCode: 5, stdout: ''})
      expect(await vm('db', '--net', 'eth0')).to.include({exitCode: 2})
      expect(await vm('db', '--cidr', '300.0.0.0/8')).to.include({exitCode: 2})
    })

    it('the configured address is used, with a note, if the guest reports none', async () => {
      const {store} = cluster.simulator.world
      const {config} = store.of('guests').get(103)!
      store.of('guests').update(103, {config: {...config, ipconfig0: 'ip=192.0.2.33/24,gw=192.0.2.1'}})
      const found = await vm('scratch')
      expect(found).to.include({stdout: '192.0.2.33\n', exitCode: 0})
      expect(found.stderr).to.match(/using the address in the configuration: .*VM 103 is not running/)
      expect((await vm('scratch', '--json')).json()).to.include({source: 'config', net: 'net0'})
    })

    it('an unknown address fails with the reason and a fix', async () => {
      cluster.simulator.world.store.of('guests').update(102, {behaviour: {}})
      const failed = (await vm('ci', '--json')).json().error
      expect(failed).to.include({code: 'conflict', exitCode: 6})
      expect(failed.hint).to.contain('qemu-guest-agent')
    })

    it("a container's address comes from its node", async () => {
      expect(await lxc('dns')).to.include({stdout: '192.0.2.2\n', exitCode: 0})
      expect((await lxc('dns', '--json')).json()).to.include({
        vmid: 200,
        type: 'lxc',
        interface: 'eth0',
        net: 'net0',
        source: 'interfaces',
      })
    })

    it('a stopped container has its static address, or none', async () => {
      const {store} = cluster.simulator.world
      expect(await lxc('playground')).to.include({exitCode: 6})
      const {config} = store.of('guests').get(202)!
      const net0 = String(config['net0']).replace('ip=dhcp', 'ip=192.0.2.202/24')
      store.of('guests').update(202, {config: {...config, net0}})
      expect((await lxc('playground', '--json')).json()).to.include({address: '192.0.2.202', source: 'config'})
    })
  })
}
