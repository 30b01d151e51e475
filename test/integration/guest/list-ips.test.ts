import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

interface Row {
  readonly name: string
  readonly ipAddresses?: readonly string[]
}

for (const pveVersion of RELEASES) {
  describe(`addresses in lists on Proxmox VE ${pveVersion}`, () => {
    let cluster: TestCluster

    beforeEach(async () => {
      cluster = await startCluster({pveVersion})
    })

    afterEach(() => cluster.stop())

    const addresses = (rows: readonly Row[]) =>
      Object.fromEntries(
        rows.flatMap(({name, ipAddresses}) => (ipAddresses === undefined ? [] : [[name, ipAddresses]])),
      )

    it('addresses are queried and shown only for running guests', async () => {
      const vms = await cluster.run(['proxmox', 'vm', 'list', '--ips', '--json'])
      expect(vms.exitCode).to.equal(0)
      expect(addresses(vms.json())).to.deep.equal({db: ['10.0.0.101'], git: ['10.0.0.102'], ci: ['10.0.0.103']})
      expect(vms.json().find(({name}: {name: string}) => name === 'db')).to.include({address: '10.0.0.101'})
      expect(vms.stderr).to.equal('')
      expect(cluster.requests.some(({path}) => /\/qemu\/(?:103|900\d)\b/.test(path))).to.equal(false)
      const containers = await cluster.run(['proxmox', 'lxc', 'list', '--ips', '--json'])
      expect(addresses(containers.json())).to.deep.equal({dns: ['192.0.2.2'], proxy: ['192.0.2.3']})
    })

    it('the task list has the VMID of a guest', async () => {
      const made = await cluster.run(['proxmox', 'snapshot', 'create', 'db', 'first', '--json'])
      const tasks = await cluster.run(['proxmox', 'task', 'list', '--guest', 'db', '--json'])
      expect(tasks.json()[0].vmid).to.be.a('number').and.equal(made.json().vmid)
    })

    it('addresses are queried only on request', async () => {
      const {json, stdout} = await cluster.run(['proxmox', 'vm', 'list', '--json'])
      expect(addresses(json())).to.deep.equal({})
      expect(stdout).not.to.contain('ipAddresses')
      expect(cluster.requests).to.have.length(1)
    })

    it('a guest that reports no address causes a note', async () => {
      const guests = cluster.simulator.world.store.of('guests')
      guests.update(101, {behaviour: {}})
      guests.update(102, {config: {...guests.get(102)!.config, agent: '0'}})
      const done = await cluster.run(['proxmox', 'vm', 'list', '--ips'])
      expect(done.exitCode).to.equal(0)
      expect(done.stdout).to.match(/STATUS +ADDRESSES/)
      expect(done.stdout).to.match(/\bdb .*running +10\.0\.0\.101/)
      expect(done.stdout).to.match(/\bgit .*running +- /)
      expect(done.stderr).to.equal(
        'the addresses of 2 running VMs are not known: git (its guest agent does not respond), ci (its guest agent is not enabled)\n',
      )
      const quiet = await cluster.run(['proxmox', 'vm', 'list', '--ips', '--json', '--quiet'])
      expect(quiet.stderr).to.equal('')
      expect(addresses(quiet.json())).to.deep.equal({db: ['10.0.0.101']})
    })

    it('addresses are also shown for a single guest', async () => {
      const {json} = await cluster.run(['proxmox', 'vm', 'show', 'db', '--json'])
      expect(json()).to.deep.include({name: 'db', ipAddresses: ['10.0.0.101']})
      const stopped = await cluster.run(['proxmox', 'vm', 'show', 'scratch', '--json'])
      expect(stopped.json()).not.to.have.property('ipAddresses')
      expect(stopped.stderr).to.equal('')
      const text = await cluster.run(['proxmox', 'lxc', 'show', 'dns'])
      expect(text.stdout).to.match(/^Addresses +192\.0\.2\.2$/m)
    })
  })
}
