import {expect} from 'chai'
import {ok} from 'neverthrow'
import {knownFileSystems, reviewGuestDisks} from '../../../src/autopilot/backup/guest-disks.js'
import type {IgnoreRule} from '../../../src/domain/audit/ignore.js'
import {readFileSystems} from '../../../src/services/doctor/file-systems.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {memoryDatabase} from '../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../helpers/autopilot/stub-autopilot.js'
import {lab} from '../../helpers/placement/lab.js'
import {pveFor, startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {expectOk} from '../../helpers/result.js'

describe('full disks inside guests', () => {
  let cluster: TestCluster
  let autopilot: StubAutopilot
  let alerts: string[]
  let ignore: IgnoreRule[]

  beforeEach(async () => {
    const fixture = lab(3, (guest) => {
      const config = {...guest.config, agent: '1', scsi0: `local-lvm:vm-${guest.vmid}-disk-0,size=8G`}
      return {...guest, config, node: 'pve1', running: true, agent: true, readOnlyRoot: true}
    })
    cluster = await startCluster({fixture})
    alerts = []
    ignore = []
    autopilot = new StubAutopilot({
      timing: {
        now: () => Math.floor(cluster.simulator.world.clock.nowMs()),
        sleep: async () => {},
        random: Math.random,
      },
      database: await memoryDatabase(),
      connect: async () => ok(pveFor(cluster)),
      auditIgnore: async () => ignore,
    }).withNews(({event, name}) => event !== 'dismissed' && alerts.push(`${name} ${event}`))
    await cluster.simulator.faults.add({kind: 'guest-disk-full', vmid: 1001})
  })
  afterEach(() => cluster.stop())

  const agentRequests = () => cluster.requests.filter(({path}) => path.endsWith('/get-fsinfo'))
  const guests = async () => expectOk(await pveFor(cluster).repository(Inventory).resources()).guests
  const doctor = () => cluster.run(['doctor', '--check', 'filesystems'])

  async function warningsAfter(minutes: number): Promise<string[]> {
    await cluster.simulator.advance(minutes * 60)
    await reviewGuestDisks(autopilot, new AbortController().signal)
    return autopilot.catalog.openFindings().map(({message}) => message)
  }

  it('doctor warns about the data of Home Assistant OS, counts a hung agent, and exits with 0', async () => {
    await cluster.simulator.faults.add({kind: 'agent-hang', vmid: 1000})
    const {exitCode, stdout} = await doctor()
    expect(stdout).to.contain('lab-1001: file system /mnt/data is 100% full')
    expect(stdout).to.contain('vm disk resize lab-1001 scsi0 +2GiB')
    expect(stdout).to.contain('1 running guest could not be read').and.contain('1 warning, 1 notice')
    expect(exitCode).to.equal(0)
  })

  it('doctor does not guess which of two disks to grow', async () => {
    await cluster.run(['proxmox', 'vm', 'disk', 'add', 'lab-1001', 'local-lvm:1GiB'])
    expect((await doctor()).stdout).to.contain('vm disk list lab-1001')
  })

  it('doctor suggests no resize for a file system that is much smaller or larger than the disk', async () => {
    for (const bytes of [6 * 2 ** 30, 2 ** 43]) {
      const root = {name: 'sda1', mountpoint: '/', type: 'ext4', 'total-bytes': bytes, 'used-bytes': bytes, disk: []}
      cluster.simulator.world.store.of('guests').update(1001, {behaviour: {agent: {'get-fsinfo': [root]}}})
      expect((await doctor()).stdout).to.contain('vm disk list lab-1001')
    }
  })

  it('a node gets no second request while an agent has not answered', async () => {
    const all = await guests()
    const stop = new AbortController()
    cluster.intercept = () => void stop.abort()
    const readings = await readFileSystems(pveFor(cluster), all, Infinity, stop.signal)
    expect(readings.map(({fileSystems}) => fileSystems)).to.deep.equal([[]])
  })

  it('the daemon asks each VM hourly, and one in a backup only afterwards', async () => {
    const {id} = await cluster.simulator.faults.add({kind: 'lock', vmid: 1001, lock: 'backup'})
    expect(await warningsAfter(1)).to.deep.equal([])
    await cluster.simulator.faults.clear(id)
    expect(await warningsAfter(50)).to.have.length(1)
    expect(agentRequests()).to.have.length(3)
    await warningsAfter(11)
    expect(agentRequests()).to.have.length(5)
    expect(knownFileSystems(autopilot, (await guests())[0]!)[0]).to.include({mountpoint: '/mnt/data'})
  })

  it('a warning sends one alert, outlasts a hung agent, and ends when there is space', async () => {
    const warnings = await warningsAfter(1)
    await cluster.simulator.faults.add({kind: 'agent-hang', vmid: 1001})
    expect(await warningsAfter(61)).to.deep.equal(warnings)
    await cluster.simulator.faults.clear()
    expect(await warningsAfter(61)).to.deep.equal([])
    expect(alerts).to.deep.equal(['lab-1001 disk_space_warning'])
  })

  it('a file system that hovers at the threshold sends one alert', async () => {
    for (const used of [90, 89, 91]) {
      const root = {name: 'sda1', mountpoint: '/', type: 'ext4', 'total-bytes': 100, 'used-bytes': used, disk: []}
      cluster.simulator.world.store.of('guests').update(1001, {behaviour: {agent: {'get-fsinfo': [root]}}})
      expect(await warningsAfter(61)).to.have.length(1)
    }

    expect(alerts).to.have.length(1)
  })

  it('an ignore rule ends only the warning of its guest and mount point', async () => {
    const code = 'guest-disk-full'
    ignore = [
      {code, guest: '1000'},
      {code, guest: '1001', reason: '/'},
    ]
    expect(await warningsAfter(1)).to.have.length(1)
    ignore = [{code, guest: '1001', reason: '/mnt/data'}]
    expect(await warningsAfter(1)).to.deep.equal([])
    expect(await warningsAfter(61)).to.deep.equal([])
  })
})
