import {expect} from 'chai'
import {addBackupServer} from '../../helpers/backup/backup-server.js'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'
import {OTHER_VM} from '../../helpers/guests/other-identity.js'

const FILE = 'homelab-autopilot.yaml'

describe('a guest with backups on several storages', () => {
  const homelab: Fixture = useHomelab({
    defaults: () => ({runtime: {now: () => Math.floor(homelab.cluster.simulator.world.clock.nowMs())}}),
  })

  beforeEach(() => addBackupServer(homelab.cluster))

  const configure = (storage = 'local') =>
    homelab.folder.write(FILE, JSON.stringify({backup: {storage}, services: [{name: 'scratch', type: 'vm'}]}))

  async function backUp(...storages: string[]): Promise<void> {
    for (const storage of storages) {
      await homelab.cluster.simulator.advance(60)
      await homelab.json(`backup run scratch --storage ${storage}`)
    }
  }

  async function expectRestoreFrom(storage: string, warning = ''): Promise<void> {
    const {json, stderr, stdout} = await homelab.run('autopilot restore scratch --as clone --dry-run --json')
    expect(json().source?.volume, stdout).to.match(new RegExp(`^${storage}:`))
    expect(stderr).to.contain(warning).and.not.contain('originally came from')
  }

  it('restores the newest intact backup of any storage, and tests the newest one', async () => {
    const {faults} = homelab.cluster.simulator
    configure('nas')
    await backUp('nas', 'local', 'pbs')
    await expectRestoreFrom('pbs')
    await faults.add({kind: 'backup-damage', vmid: 103, storage: 'pbs', damage: 'truncated'})
    await faults.add({kind: 'backup-verify', storage: 'pbs'})
    await expectRestoreFrom('local', 'it is damaged')
    expect((await homelab.run('autopilot backup test scratch --json', {exitCode: 10})).stdout).to.contain('pbs:backup')
  })

  it('restores a deleted guest while its primary storage is offline', async () => {
    configure('pbs')
    await backUp('nas', 'pbs')
    await homelab.json('autopilot status')
    await homelab.json('vm delete scratch --yes')
    await homelab.cluster.simulator.faults.add({kind: 'storage-offline', storage: 'pbs'})
    await expectRestoreFrom('nas', 'a newer backup may exist')
  })

  it("never chooses another guest's backup with the same VMID", async () => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    const {config, node} = guests.get(103)!
    configure()
    guests.update(103, {config: {...config, ...OTHER_VM}})
    await backUp('nas')
    guests.update(103, {config})
    const {stdout} = await homelab.run('autopilot restore scratch --as clone --dry-run --json', {exitCode: 5})
    expect(stdout).to.contain('no verified backup')
    expect((await homelab.json('autopilot backup list'))[0].from).to.equal('another guest with the same VMID')
    expect((await homelab.json(`autopilot status --lost ${node}`, {exitCode: 10}))[0].state).to.equal('problem')
  })

  it('counts the jobs and backups on other storages as surviving the node', async () => {
    const {node} = homelab.cluster.simulator.world.store.of('guests').get(103)!
    configure()
    expect((await homelab.run('autopilot validate --online --json')).stderr).to.match(/\blos[et]/)
    await homelab.json('job create scratch --storage nas --schedule 02:00')
    expect((await homelab.run('autopilot validate --online --json')).stderr).not.to.match(/\blos[et]/)
    await backUp('nas', 'local')
    expect((await homelab.json(`autopilot status scratch --lost ${node}`))[0]).to.include({state: 'ok', place: 'nas'})
  })

  it('init names no storage for a guest if one of its jobs uses the default storage', async () => {
    await homelab.json('job create scratch --storage local --schedule hourly')
    await homelab.json('job create scratch proxy git --storage nas --schedule 02:00')
    expect((await homelab.run('autopilot init --yes --json')).stderr).not.to.match(/scratch.*same node/)
    expect(homelab.folder.read(FILE)).not.to.match(/scratch.*storage/)
  })
})
