import {expect} from 'chai'
import type {RunningCommand, RunOutcome} from '../helpers/cli/run-command.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'

async function succeeds(command: RunningCommand): Promise<RunOutcome> {
  const outcome = await command
  expect(outcome.exitCode, outcome.stdout + outcome.stderr).to.equal(0)
  return outcome
}

describe('everyday work on a cluster', () => {
  let cluster: TestCluster
  const run = (line: string) => succeeds(cluster.run(['proxmox', ...line.split(' ')]))
  const json = async (line: string) => (await run(`${line} --json`)).json()

  beforeEach(async () => void (cluster = await startCluster({pveVersion: '9.3'})))
  afterEach(() => cluster.stop())

  it('vm create clones a template by name, with a free VMID on the node with the most free memory', async () => {
    const created = await json('vm create web ubuntu-22.04 --start')
    expect(created.source).to.include({name: 'ubuntu-22.04', vmid: 9000})
    expect(created.task.outcome).to.equal('ok')
    expect(await json('vm show web')).to.include({vmid: 104, node: 'pve2', status: 'running'})
  })

  it('lxc create starts a container, and refuses its name a second time', async () => {
    await run('lxc create cache debian-12 --start')
    expect(await json('lxc show cache')).to.include({type: 'lxc', status: 'running'})
    expect((await cluster.run(['lxc', 'create', 'cache', 'debian-12'])).exitCode).to.equal(6)
  })

  it('a snapshot rollback undoes a change', async () => {
    await run('snapshot create scratch clean')
    await run('vm rename scratch broken')
    await run('snapshot rollback broken clean --yes')
    expect(await json('vm show 103')).to.include({name: 'scratch'})
  })

  it('task wait follows a backup, which then brings a deleted VM back', async () => {
    const {stdout: upid} = await run('backup run scratch --storage nas --no-wait')
    await run(`task wait ${upid.trim()}`)
    await run('vm delete scratch --yes')
    await run('backup restore 103@latest --vmid 103')
    expect(await json('vm show scratch')).to.include({vmid: 103})
  })

  it('cluster status shows the quorum and a node that is offline', async () => {
    await cluster.simulator.faults.add({kind: 'node-offline', node: 'pve3'})
    await cluster.simulator.advance(60)
    const {stdout} = await cluster.run(['cluster', 'status'])
    expect(stdout).to.match(/quor/i)
    expect(stdout).to.match(/pve1 .*online/)
    expect(stdout).to.match(/pve3 .*offline/)
  })
})

for (const pveVersion of ['8.4', '9.2'] as const) {
  describe(`everyday work on Proxmox VE ${pveVersion}`, () => {
    let cluster: TestCluster
    const run = (line: string) => succeeds(cluster.run(['proxmox', ...line.split(' ')]))

    before(async () => void (cluster = await startCluster({pveVersion})))
    after(() => cluster.stop())

    it('a VM from a new template survives a rollback, a reboot and a restore', async () => {
      await run('vm create web debian-13 --vmid 300 --start')
      await run('snapshot create web clean')
      await run('snapshot rollback web clean --yes')
      await run('vm reboot web')
      await run('backup run web')
      await run('vm delete web --force --yes')
      await run('backup restore 300@latest --vmid 300 --start')
      expect((await run('vm exec web -- hostname')).stdout).to.equal('web\n')
    })
  })
}

describe('everyday work on an overcommitted mini-PC', () => {
  let cluster: TestCluster
  const run = (line: string) => succeeds(cluster.run(['proxmox', ...line.split(' ')]))
  const value = async (line: string) => (await run(line)).stdout.trim()

  before(async () => void (cluster = await startCluster({fixture: 'home', pveVersion: '9.3'})))
  after(() => cluster.stop())

  it('creates, snapshots, backs up, deletes and restores guests without further flags', async () => {
    await run('vm create web ubuntu-22.04 --start')
    const {stderr} = await run('lxc create dns debian-12 --start')
    expect(stderr).to.contain('using local-lvm (or choose nas with --storage)')
    await run('snapshot create web before-upgrade')
    await run(`task wait ${await value('backup run web dns --jq .results[0].task.upid')}`)
    expect(await value('cluster status')).to.match(/pve .*online/)
    await run('vm stop web --yes')
    await run('lxc stop unifi --yes')
    await run('lxc delete unifi --yes')
    await run('backup restore unifi --start')
    expect(await value('lxc show unifi --jq [.vmid,.status]|@csv')).to.equal('209,"running"')
  })

  it('says how to reach the backups of a deleted guest whose name or VMID is in use again', async () => {
    await run('lxc stop mqtt gitea --yes')
    await run('lxc delete mqtt gitea --yes')
    await run('lxc create gitea debian-12')
    await run('lxc create other debian-12 --vmid 210')
    const rebuilt = await cluster.run(['backup', 'restore', 'gitea'])
    expect(rebuilt.stderr).to.contain('VMID 208. Its newest backup: nas:backup/vzdump-lxc-208-')
    const taken = await cluster.run(['backup', 'restore', 'mqtt'])
    await run(`backup restore mqtt ${/add: (.*)/.exec(taken.stderr)?.[1]}`)
  })

  it('refuses only the start of a VM that would push running guests out of memory', async () => {
    const started = await cluster.run(['vm', 'create', 'big', 'ubuntu-22.04', '--memory', '12GiB', '--start'])
    expect(started.exitCode).to.equal(8)
    await run('vm create big ubuntu-22.04 --memory 12GiB')
    await run('lxc create worker debian-12 --memory 12GiB --count 2 --start')
  })

  it('uses the only bridge of a node, whatever its name', async () => {
    cluster.simulator.world.store.of('network').delete('pve/vmbr0')
    await run('lxc create lonely debian-12 --start')
    expect(await value('lxc config show lonely --jq .config.net0')).to.contain('bridge=vmbr1')
  })
})
