import {expect} from 'chai'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import {useHomelab} from '../../helpers/fixture.js'

const SECRET = 'aaaaaaaa-0000-4000-8000-000000000002'
const LIMITED = {env: {HOMELAB_TOKEN_ID: 'auditor@pve!readonly', HOMELAB_TOKEN_SECRET: SECRET}}
const APP = {
  hostname: 'app',
  ostype: 'debian',
  unprivileged: 1,
  rootfs: 'local-lvm:vm-600-disk-0,size=2G',
  net0: 'name=eth0,bridge=vmbr0,hwaddr=BC:24:11:00:06:00,ip=192.0.2.60/24',
  env: 'PATH=/bin',
}

describe('a container whose variables hide its configuration', () => {
  const app = {vmid: 600, type: 'lxc', node: 'pve1', config: APP} as const
  // The token may do everything, except on this container.
  const acl = [
    ...demo.acl!.filter(({ugid}) => ugid !== 'auditor@pve'),
    {path: '/', type: 'user', ugid: 'auditor@pve', roleid: 'Administrator'},
    {path: '/vms/600', type: 'user', ugid: 'auditor@pve', roleid: 'PVEVMUser'},
  ] as const
  const homelab = useHomelab({cluster: {fixture: {...demo, acl, guests: [...demo.guests!, app]}}})
  const guests = () => homelab.cluster.simulator.world.store.of('guests')
  const createOther = (flags = '') =>
    homelab.run(`lxc create other debian-12 --vmid 601 --node pve1 --storage local-lvm ${flags}`)

  it('lxc show and the audit name the missing privilege', async () => {
    const shown = await homelab.run('lxc show app', {...LIMITED, exitCode: 4})
    expect(shown.stderr).to.contain('VM.Config.Options is missing on /vms/600')

    const audit = await homelab.run('backup audit app --json', {...LIMITED, exitCode: 'any'})
    expect(audit.stdout).to.contain('not-checked').and.contain('VM.Config.Options')
  })

  it('the addresses of an unreadable container come from its node', async () => {
    await homelab.run('lxc start app')
    expect((await homelab.run('lxc ip app', LIMITED)).stdout).to.contain('192.0.2.60')

    const {stderr} = await homelab.run('vm create web ubuntu-22.04 --ip 192.0.2.60/24', {...LIMITED, exitCode: 6})
    expect(stderr).to.contain('app (container 600) already has the address')
  })

  it('an unreadable container is only a warning when another guest without data volumes is deleted', async () => {
    await createOther()
    const {output} = await homelab.run('lxc delete other --yes', LIMITED)
    expect(output).to.contain('app (container 600) could not be checked for shared disks')
    await homelab.run('vm delete scratch --yes', LIMITED)
  })

  it("an unreadable container protects another container's data volume, but not that of a test guest", async () => {
    await createOther('--set mp0=local-lvm:1,mp=/data,backup=1')
    const {stderr} = await homelab.run('lxc delete other --yes', {...LIMITED, exitCode: 4})
    expect(stderr).to.contain('VM.Config.Options is missing on /vms/600')

    await homelab.run('backup run other --storage nas')
    const before = [...guests().values()].length
    await homelab.run('backup test other --node pve1 --yes', LIMITED)
    expect([...guests().values()]).to.have.length(before)
  })

  it('pruning keeps the backups of an unreadable container, and goes on with the other guests', async () => {
    for (let round = 0; round < 2; round++) {
      await homelab.run('backup run app dns --storage nas')
      await homelab.cluster.simulator.advance(5)
    }

    const prune = 'backup prune --storage nas --keep-last 1 --yes'
    await homelab.run(`${prune} app`, {...LIMITED, exitCode: 4})
    const {output} = await homelab.run(`${prune} --all`, LIMITED)

    expect(output).to.contain('the backups of app (container 600) are not pruned')
    expect(await homelab.json('backup list app --storage nas')).to.have.length(2)
    expect(await homelab.json('backup list dns --storage nas')).to.have.length(1)
  })
})
