import {expect} from 'chai'
import {AutopilotInventory} from '../../../src/autopilot/platforms/proxmox/discovery.js'
import {BackupAuditService} from '../../../src/services/audit/audit.js'
import {DeployedLab} from '../../helpers/autopilot/deployed-lab.js'
import type {RunOutcome} from '../../helpers/cli/run-command.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {expectOk} from '../../helpers/result.js'

const outputOf = ({stderr, stdout}: RunOutcome): string => stdout + stderr

describe('the first deployment', () => {
  let lab: DeployedLab
  const guests = () => lab.cluster.simulator.world.store.of('guests')
  const configure = (settings: object, backup: object = {}) =>
    lab.laptop.write(
      'homelab-autopilot.yaml',
      JSON.stringify({backup: {storage: 'nas', export_cluster: false, ...backup}, ...settings}),
    )

  beforeEach(async () => {
    lab = await DeployedLab.start({})
  })
  afterEach(() => lab.stop())

  it('deploy creates nothing until every SSH login works', async () => {
    const files = {name: 'files', type: 'generic', host: 'root@docker1', backup_paths: ['/srv']}
    configure({services: [files]}, {root: `${lab.container.path}/backups`})
    const count = [...guests().values()].length
    for (const address of ['127.0.0.1', '127.0.0.2', '127.0.0.3', 'docker1']) lab.closed.add(address)

    const {error} = (await lab.deploy()).json()
    expect(error.code).to.equal('unreachable')
    expect(error.hint).to.contain('ssh-copy-id root@127.0.0.').and.contain('ssh-copy-id root@docker1')

    lab.closed.clear()
    lab.closed.add('docker1')
    expect((await lab.deploy()).json().error.hint).to.contain('ssh-copy-id root@docker1')
    expect([...guests().values()]).to.have.length(count)
  })

  it('a later deploy goes on if another node refuses the SSH login, and says how to set it up', async () => {
    configure({services: [{name: 'dns', type: 'lxc'}]})
    await lab.deploy('--node', 'pve1')
    lab.closed.add('127.0.0.3')

    const {exitCode, stderr} = await lab.deploy()
    expect(exitCode).to.equal(9)
    expect(stderr).to.contain('ssh-copy-id root@127.0.0.3')
  })

  it("nothing advises backing up the autopilot's own backup disk", async () => {
    configure({guests: 'all'})
    await lab.deploy('--mount', 'local-lvm:8GiB,mp=/mnt/backups')

    expect(outputOf(await lab.inContainer('backup', 'run', 'autopilot'))).not.to.contain('mp0')
    expect((await lab.inContainer('status', 'autopilot')).json())
      .to.include({backup: 'ok'})
      .and.not.have.any.keys('findings', 'leftOut')
  })

  it('the empty VM of a failed test restore gets a command that deletes it, and is no service', async () => {
    // Later releases remove that VM themselves.
    await lab.stop()
    lab = await DeployedLab.start({pveVersion: '9.2'})
    configure({guests: 'all'})
    await lab.deploy()
    await lab.inContainer('backup', 'run', 'db')
    await lab.cluster.simulator.faults.add({kind: 'task-fail', type: 'qmrestore'})

    const tested = await lab.inContainer('backup', 'test', 'db')
    expect(tested.stderr).to.contain('homelab proxmox vm delete 99000')
    expect(outputOf(tested)).not.to.contain('will try again')

    await lab.cluster.simulator.advance(60)
    expect(outputOf(await lab.inContainer('status'))).not.to.contain('vm-99000')
    const pve = pveFor(lab.cluster)
    const {testGuests} = expectOk(await pve.service(BackupAuditService).collect({}))
    expect(testGuests.map(({vmid}) => vmid)).to.deep.equal([99_000])
    const {services} = expectOk(await pve.service(AutopilotInventory).draft())
    expect(services.map(({vmid}) => vmid))
      .to.include(100)
      .and.not.include(99_000)
  })

  it("a drill does not judge the deployed token's privileges", async () => {
    configure({services: [{name: 'dns', type: 'lxc'}]}, {root: `${lab.container.path}/backups`, export_cluster: true})
    await lab.deploy()
    await lab.inContainer('backup', 'run')

    const drill = await lab.inContainer('drill', 'recover')
    expect(drill.exitCode, drill.stdout).to.equal(0)
    expect(drill.stdout).to.contain('dns').and.not.contain('Administrator')
  })
})
