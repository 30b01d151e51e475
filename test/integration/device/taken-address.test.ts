import {expect} from 'chai'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {ResourceFolder} from '../../helpers/resources/resources.js'

const IP = '192.0.2.20/24'
const MAC = 'BC:24:11:00:00:20'

describe('giving an existing guest the address of another one', () => {
  let cluster: TestCluster
  const {done, refused} = stepsOn(() => cluster)
  const createContainer = (name: string, ...flags: string[]) =>
    done('lxc', 'create', name, 'debian-12', '--node', 'pve1', '--storage', 'local-lvm', ...flags)

  beforeEach(async () => {
    cluster = await startCluster()
    await createContainer('owner', '--ip', IP, '--mac', MAC)
    await createContainer('app')
    await done('vm', 'create', 'box', 'debian-12')
  })
  afterEach(() => cluster.stop())

  it('is refused on every route, unless --allow-duplicate is given', async () => {
    for (const command of [
      `vm cloudinit set box --ip ${IP}`,
      `vm set box ipconfig0=ip=192.0.2.20/16`,
      `vm nic set box net0 --mac ${MAC}`,
      `lxc nic set app net0 --ip ${IP}`,
      `lxc nic add app ip=${IP}`,
      `lxc set app net1=name=eth1,bridge=vmbr0,ip=${IP}`,
    ]) {
      const {message} = await refused(6, ...command.split(' '))
      expect(message, command).to.match(/owner.* already has the address/)
      await done(...command.split(' '), '--allow-duplicate', '--dry-run')
    }
  })

  it('is a warning on every route if the settings of a guest cannot be read', async () => {
    const {vmid} = await done('lxc', 'show', 'owner')
    const path = `/nodes/pve1/lxc/${vmid}/config`
    await cluster.simulator.faults.add({kind: 'fail', status: 500, path, times: 'always'})
    for (const command of [
      `vm create new debian-12 --ip ${IP}`,
      'vm cloudinit set box --ip 192.0.2.21/24',
      'lxc nic set app net0 --ip 192.0.2.22/24',
      'lxc nic add app ip=192.0.2.23/24',
    ]) {
      const {exitCode, stderr} = await cluster.run(['proxmox', ...command.split(' ')])
      expect(exitCode, stderr).to.equal(0)
      expect(stderr, command).to.match(/cannot read the settings of owner.*not checked/s)
    }
  })

  it('does not check an address that the guest already has', async () => {
    await done('lxc', 'nic', 'set', 'app', 'net0', '--ip', IP, '--allow-duplicate')
    await done('lxc', 'nic', 'set', 'app', 'net0', '--ip', '192.0.2.20/16', '--vlan', '3')
  })

  it('refuses one address for several guests', async () => {
    await done('vm', 'create', 'box2', 'debian-12')
    await refused(6, 'vm', 'cloudinit', 'set', 'box', 'box2', '--ip', '192.0.2.77/24')
    await refused(6, 'vm', 'set', 'box', 'box2', 'ipconfig0=ip=192.0.2.77/24')
  })

  it('is a warning in apply, whose files may swap addresses', async () => {
    const folder = new ResourceFolder(cluster)
    const {stderr, stdout} = await folder.write('app.yaml', JSON.stringify({kind: 'lxc', name: 'app', ip: IP})).apply()
    folder.remove()
    expect(stdout + stderr).to.match(/owner.* already has the address/)
  })
})
