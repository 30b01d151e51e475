import {expect} from 'chai'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {ResourceFolder} from '../../helpers/resources/resources.js'

const OLD = ['--ip', '192.0.2.20/24', '--gateway', '192.0.2.1']
const ip = '198.51.100.20/24'

describe('a guest that moves to another subnet', () => {
  let cluster: TestCluster
  let folder: ResourceFolder
  const {config, done} = stepsOn(() => cluster)

  beforeEach(async () => {
    cluster = await startCluster()
    folder = new ResourceFolder(cluster)
    await done('lxc', 'create', 'app', 'debian-12', '--vmid', '300', '--node', 'pve1', '--storage', 'local-lvm', ...OLD)
    await done('vm', 'create', 'box', 'debian-12', '--vmid', '301', '--allow-duplicate', ...OLD)
  })
  afterEach(async () => {
    folder.remove()
    await cluster.stop()
  })

  const run = (command: string) => folder.run(['proxmox', ...command.split(' ')])
  const apply = (document: object) => folder.write('guest.yaml', JSON.stringify(document)).apply()
  const addressOf = (vmid: number) => String(config(vmid)['ipconfig0'] ?? config(vmid)['net0'])

  async function expectDropped(vmid: number, change: ReturnType<typeof run>, setting = '--gateway'): Promise<void> {
    const {exitCode, stderr, stdout} = await change
    expect(exitCode, stdout + stderr).to.equal(0)
    expect(addressOf(vmid)).to.contain(ip).and.not.contain('gw=')
    expect((stdout + stderr).split(`Set a new one with ${setting}`), stdout + stderr).to.have.length(2)
  }

  it('nic set and cloudinit set drop the old gateway with a warning', async () => {
    await expectDropped(300, run(`lxc nic set app net0 --ip ${ip}`))
    await expectDropped(301, run(`vm cloudinit set box --ip ${ip} --allow-duplicate`))
  })

  it('nic set does not warn about a gateway that the user removes', async () => {
    expect(await run(`lxc nic set app net0 --ip ${ip} --gateway none`)).to.include({exitCode: 0, stderr: ''})
  })

  it('clones drop the gateway of their template with a warning', async () => {
    await done('lxc', 'template', 'app', '--yes')
    await done('vm', 'template', 'box', '--yes')
    await expectDropped(310, run(`lxc create app2 app --vmid 310 --ip ${ip}`))
    await expectDropped(311, run(`vm create box2 box --vmid 311 --ip ${ip} --allow-duplicate`))
  })

  it('apply drops the old gateway with a warning', async () => {
    await expectDropped(300, apply({kind: 'lxc', name: 'app', ip}), '"gateway"')
    await expectDropped(301, apply({kind: 'vm', name: 'box', cloudInit: {ip}}), '"cloudInit.gateway"')
  })

  it('apply drops the gateway that a new clone inherits, with a warning', async () => {
    await done('lxc', 'template', 'app', '--yes')
    await expectDropped(
      310,
      apply({kind: 'lxc', name: 'app2', vmid: 310, template: 'app', nets: {net0: {ip}}}),
      '"gateway"',
    )
    await done('lxc', 'delete', 'app2', '--yes')
    await expectDropped(
      311,
      apply({kind: 'lxc', name: 'app3', vmid: 311, template: 'app', ip, nets: {net0: {vlan: 3}}}),
      '"gateway"',
    )
  })

  it('apply keeps a gateway that the file gives', async () => {
    const {stderr, stdout} = await apply({kind: 'lxc', name: 'app', gateway: '192.0.2.1', nets: {net0: {ip}}})
    expect(addressOf(300)).to.contain(ip).and.contain('gw=192.0.2.1')
    expect(stdout + stderr).not.to.contain('loses its gateway')
  })
})
