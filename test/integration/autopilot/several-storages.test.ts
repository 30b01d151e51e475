import {expect} from 'chai'
import {addBackupServer} from '../../helpers/backup/backup-server.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {OTHER_VM} from '../../helpers/guests/other-identity.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const FILE = 'homelab-autopilot.yaml'

describe('a guest with backups on several storages', () => {
  let cluster: TestCluster
  let home: ConfigFolder

  beforeEach(async () => {
    cluster = await startCluster()
    home = new ConfigFolder()
    addBackupServer(cluster)
  })
  afterEach(async () => {
    await cluster.stop()
    home.remove()
  })

  const proxmox = (line: string) => stepsOn(() => cluster).done(...line.split(' '))
  const configure = (storage = 'local') =>
    home.write(FILE, JSON.stringify({backup: {storage}, services: [{name: 'scratch', type: 'vm'}]}))

  async function run(line: string) {
    const runtime = {now: () => Math.floor(cluster.simulator.world.clock.nowMs())}
    const {stderr, stdout} = await cluster.run(['autopilot', ...line.split(' '), '--json'], {
      configDir: home.path,
      runtime,
    })
    return {stderr, stdout, result: JSON.parse(stdout)}
  }

  async function backUp(...storages: string[]): Promise<void> {
    for (const storage of storages) {
      await cluster.simulator.advance(60)
      await proxmox(`backup run scratch --storage ${storage}`)
    }
  }

  async function expectRestoreFrom(storage: string, warning = ''): Promise<void> {
    const {result, stderr, stdout} = await run('restore scratch --as clone --dry-run')
    expect(result.source?.volume, stdout).to.match(new RegExp(`^${storage}:`))
    expect(stderr).to.contain(warning).and.not.contain('originally came from')
  }

  it('restores the newest intact backup of any storage, and tests the newest one', async () => {
    const {faults} = cluster.simulator
    configure('nas')
    await backUp('nas', 'local', 'pbs')
    await expectRestoreFrom('pbs')
    await faults.add({kind: 'backup-damage', vmid: 103, storage: 'pbs', damage: 'truncated'})
    await faults.add({kind: 'backup-verify', storage: 'pbs'})
    await expectRestoreFrom('local', 'it is damaged')
    expect((await run('restore-test scratch')).stdout).to.contain('pbs:backup')
  })

  it('restores a deleted guest while its primary storage is offline', async () => {
    configure('pbs')
    await backUp('nas', 'pbs')
    await run('status')
    await proxmox('vm delete scratch --yes')
    await cluster.simulator.faults.add({kind: 'storage-offline', storage: 'pbs'})
    await expectRestoreFrom('nas', 'a newer backup may exist')
  })

  it("never chooses another guest's backup with the same VMID", async () => {
    const guests = cluster.simulator.world.store.of('guests')
    const {config, node} = guests.get(103)!
    configure()
    guests.update(103, {config: {...config, ...OTHER_VM}})
    await backUp('nas')
    guests.update(103, {config})
    expect((await run('restore scratch --as clone --dry-run')).stdout).to.contain('no verified backup')
    expect((await run('backup list')).result[0].from).to.equal('another guest with the same VMID')
    expect((await run(`status --lost ${node}`)).result[0].state).to.equal('problem')
  })

  it('counts the jobs and backups on other storages as surviving the node', async () => {
    const {node} = cluster.simulator.world.store.of('guests').get(103)!
    configure()
    expect((await run('validate --online')).stderr).to.match(/\blos[et]/)
    await proxmox('job create scratch --storage nas --schedule 02:00')
    expect((await run('validate --online')).stderr).not.to.match(/\blos[et]/)
    await backUp('nas', 'local')
    expect((await run(`status --lost ${node}`)).result[0]).to.include({state: 'ok', place: 'nas'})
  })

  it('init names no storage for a guest if one of its jobs uses the default storage', async () => {
    await proxmox('job create scratch --storage local --schedule hourly')
    await proxmox('job create scratch proxy git --storage nas --schedule 02:00')
    expect((await run('init --yes')).stderr).not.to.match(/scratch.*same node/)
    expect(home.read(FILE)).not.to.match(/scratch.*storage/)
  })
})
