import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

for (const pveVersion of RELEASES) {
  describe(`migrate on ${pveVersion}`, () => {
    let cluster: TestCluster

    beforeEach(async () => {
      cluster = await startCluster({pveVersion})
    })
    afterEach(() => cluster.stop())

    const move = async (noun: 'lxc' | 'vm', ...argv: string[]) => {
      const {json, exitCode} = await cluster.run(['proxmox', noun, 'migrate', ...argv, '--json'])
      return {exitCode, result: json()}
    }

    const writes = () => cluster.requests.filter(({method}) => method !== 'GET')

    it('migrates a running VM, and does nothing the second time', async () => {
      const {exitCode, result} = await move('vm', 'git', '--to', 'pve1')
      expect(exitCode).to.equal(0)
      expect(result).to.include({from: 'pve2', node: 'pve1', status: 'running', manner: 'online', changed: true})
      expect(result.task.outcome).to.equal('ok')
      const again = await move('vm', 'git', '--to', 'pve1')
      expect(again.result).to.include({node: 'pve1', changed: false})
    })

    it('migrates stopped guests, and restarts containers only on request', async () => {
      expect((await move('vm', 'scratch', '--to', 'pve1')).result).to.include({manner: 'offline', status: 'stopped'})
      const refused = await move('lxc', 'proxy', '--to', 'pve1')
      expect(refused.exitCode).to.equal(8)
      expect(refused.result.error.hint).to.contain('--restart')
      const {result} = await move('lxc', 'proxy', '--to', 'pve1', '--restart')
      expect(result).to.include({node: 'pve1', status: 'running', manner: 'restart'})
    })

    it('refuses before anything is sent, and says what to do', async () => {
      const refusals: readonly (readonly [number, string, string[]])[] = [
        [8, 'on local storage', ['db', '--to', 'pve2']],
        [8, 'nas is not on pve3', ['git', '--to', 'pve3']],
        [5, 'node "pve9" not found', ['git', '--to', 'pve9']],
      ]
      for (const [code, message, argv] of refusals) {
        const {exitCode, result} = await move('vm', ...argv)
        expect(exitCode, message).to.equal(code)
        expect(result.error.message).to.contain(message)
      }

      expect(writes()).to.deep.equal([])
    })

    it('refuses a node that lacks the mapped devices, and so does the server', async () => {
      const {store} = cluster.simulator.world
      const {config} = store.of('guests').get(103)!
      store.of('mappings').put('pci/gpu', {type: 'pci', map: ['node=pve2,path=0000:01:00.0,id=10de:1b80']})
      store.of('guests').update(103, {config: {...config, hostpci0: 'mapping=gpu'}})
      const {exitCode, result} = await move('vm', 'scratch', '--to', 'pve1')
      expect(exitCode).to.equal(8)
      expect(result.error.message).to.contain('pve1 has no mapped device for hostpci0')
      expect(writes()).to.deep.equal([])
      const auto = await move('vm', 'scratch', '--to', 'auto')
      expect(JSON.stringify(auto.result.error)).to.contain('no mapped device for hostpci0')
      const path = '/nodes/pve2/qemu/103/migrate'
      const forced = await cluster.run(['proxmox', 'api', 'post', path, '-d', 'target=pve1', '--wait', '--json'])
      expect(forced.stdout).to.contain("can't migrate to 'pve1': missing mapped devices hostpci0")
    })

    it('moves a stopped VM with a shared folder that the target also has', async () => {
      const {store} = cluster.simulator.world
      const {config} = store.of('guests').get(103)!
      store.of('mappings').put('dir/media', {type: 'dir', map: ['node=pve1,path=/media', 'node=pve2,path=/media']})
      store.of('guests').update(103, {config: {...config, virtiofs0: 'media'}})
      const {exitCode, result} = await move('vm', 'scratch', '--to', 'pve1')
      expect([exitCode, result.node], JSON.stringify(result)).to.deep.equal([0, 'pve1'])
    })

    it('refuses a node that HA would move the guest back from', async () => {
      const post = (path: string, ...data: string[]) =>
        cluster.run(['proxmox', 'api', 'post', path, ...data.flatMap((pair) => ['-d', pair])])
      if (pveVersion !== '8.4') {
        await post('/cluster/ha/resources', 'sid=vm:101')
        await post('/cluster/ha/rules', 'type=node-affinity', 'rule=home', 'resources=vm:101', 'nodes=pve2', 'strict=1')
      } else {
        await post('/cluster/ha/groups', 'group=home', 'nodes=pve2', 'restricted=1')
        await post('/cluster/ha/resources', 'sid=vm:101', 'group=home')
      }

      const before = writes().length
      const {exitCode, result} = await move('vm', 'git', '--to', 'pve1')
      expect(exitCode).to.equal(8)
      expect(result.error.message).to.contain('HA rule home keeps it on pve2')
      expect(writes()).to.have.length(before)
    })

    it('does not fill up the storage of the target', async () => {
      const storages = cluster.simulator.world.store.of('storages')
      const thin = storages.get('local-lvm')!
      storages.put('ssd', {...thin, storage: 'ssd'})
      storages.put('local-lvm', {...thin, usedBytes: 760 * 1024 ** 3})
      const argv = ['db', '--to', 'pve3', '--with-local-disks'] as const
      for (const target of [[], ['--target-storage', 'local-lvm'], ['--target-storage', 'ssd:local-lvm']]) {
        const {exitCode, result} = await move('vm', ...argv, ...target)
        expect(exitCode, JSON.stringify(result)).to.equal(8)
        expect(result.error).to.include({code: 'no-capacity'})
      }

      expect(writes()).to.deep.equal([])
      for (const more of [['--overcommit'], ['--target-storage', 'ssd'], ['--target-storage', 'local-lvm:ssd']]) {
        expect((await move('vm', ...argv, ...more, '--dry-run')).exitCode, more.join(' ')).to.equal(0)
      }
    })

    it('names the offline source or target node', async () => {
      await cluster.simulator.powerOff('pve2')
      const toOffline = await move('vm', 'db', '--to', 'pve2')
      expect([toOffline.exitCode, toOffline.result.error.code]).to.deep.equal([8, 'node-offline'])
      expect(toOffline.result.error.hint).to.contain('--to auto')
      // A node that is off for long tells no names any more.
      const here = await move('vm', '101', '--to', 'pve1')
      expect([here.exitCode, here.result.error.code]).to.deep.equal([8, 'node-offline'])
      expect(here.result.error.message).to.equal('cannot move VM 101: its node pve2 is offline')
      expect(writes()).to.deep.equal([])
    })

    it('chooses the best target node, and explains why', async () => {
      const sent = cluster.run(['proxmox', 'vm', 'migrate', 'git', '--json'])
      const {exitCode, json, stderr} = await sent
      expect(exitCode, stderr).to.equal(0)
      expect(json()).to.include({from: 'pve2', node: 'pve1', manner: 'online'})
      expect(stderr).to.contain('to pve1 (the only eligible node: pve3: storage nas not available)')
    })

    it('gives the reason for each node if none is suitable', async () => {
      const {exitCode, result} = await move('vm', 'db', '--to', 'auto')
      expect(exitCode).to.equal(8)
      expect(result.error.message)
        .to.contain('no other node can take')
        .and.to.contain('pve2: scsi0 is on local storage local-lvm')
      const {result: several} = await move('vm', 'db', 'git', '--to', 'auto', '--dry-run')
      expect(several.results[0].error.code).to.equal('refused')
      expect(several.results[1]).to.include({to: 'pve1'})
      expect((await move('vm', 'git', '--to', 'auto', '--target-storage', 'nas')).exitCode).to.equal(2)
      expect(writes()).to.deep.equal([])
    })

    it('copies local disks when told to', async () => {
      const {exitCode, result} = await move('vm', 'db', '--to', 'pve2', '--with-local-disks')
      expect(exitCode).to.equal(0)
      expect(result).to.include({node: 'pve2', status: 'running'})
    })

    it('a dry run of migrate sends nothing, and prints the qm command', async () => {
      const {result} = await move('vm', 'git', '--to', 'pve1', '--dry-run')
      expect(result).to.deep.include({dryRun: true, node: 'pve2', to: 'pve1', running: true})
      const native = await move('vm', 'git', '--to', 'pve1', '--print-native')
      expect(native.result.commands).to.deep.equal([{node: 'pve2', command: 'qm migrate 101 pve1 --online 1'}])
      expect(writes()).to.deep.equal([])
    })

    it('migrates a stopped HA guest without waiting for it to run', async () => {
      const api = (...argv: string[]) => cluster.run(['proxmox', 'api', ...argv, '--json'])
      await api('post', '/cluster/ha/resources', '-d', 'sid=vm:103', '-d', 'state=stopped')
      for (let state = ''; state !== 'stopped';) {
        const rows: {sid?: string; state: string}[] = (await api('get', '/cluster/ha/status/current')).json()
        state = rows.find(({sid}) => sid === 'vm:103')?.state ?? ''
      }

      const {exitCode, result} = await move('vm', 'scratch', '--to', 'pve1', '--timeout', '20s')
      expect(exitCode, JSON.stringify(result)).to.equal(0)
      expect(result).to.include({from: 'pve2', node: 'pve1', status: 'stopped', manner: 'offline'})
    })

    it('migrates a cloud-init drive on local storage', async () => {
      const made = await cluster.run(['proxmox', 'vm', 'create', 'fresh', 'debian-12', '--node', 'pve1', '--start'])
      expect(made.exitCode, made.stderr).to.equal(0)
      const {exitCode, result} = await move('vm', 'fresh', '--to', 'pve2', '--with-local-disks')
      expect(exitCode, JSON.stringify(result)).to.equal(0)
      expect(result).to.include({node: 'pve2', manner: 'online'})
    })

    it('refuses local disks with snapshots before it shuts a container down', async () => {
      await cluster.run(['proxmox', 'snapshot', 'create', 'dns', 'before'])
      await cluster.run(['proxmox', 'snapshot', 'create', 'db', 'before'])
      cluster.requests.length = 0
      for (const [noun, name, ...argv] of [
        ['lxc', 'dns', '--restart'],
        ['vm', 'db', '--with-local-disks'],
      ] as const) {
        const {exitCode, result} = await move(noun, name, '--to', 'pve2', ...argv)
        expect([exitCode, result.error.code]).to.deep.equal([8, 'refused'])
        expect(result.error.message).to.contain('with snapshots')
      }

      expect(writes()).to.deep.equal([])
    })

    it('waits until an HA guest has reached the target', async () => {
      const add = [
        'proxmox',
        'api',
        'post',
        '/cluster/ha/resources',
        '-d',
        'sid=vm:101',
        '-d',
        'state=started',
        '--json',
      ]
      const added = await cluster.run(add)
      expect(added.exitCode, added.stdout).to.equal(0)
      const {exitCode, result} = await move('vm', 'git', '--to', 'pve1')
      expect(exitCode).to.equal(0)
      expect(result).to.include({node: 'pve1', status: 'running'})
      expect(result.task.upid).to.contain(':hamigrate:')
    })

    it('finds the task when the answer is lost, and moves once', async () => {
      let lost = 0
      cluster.intercept = ({method, path}) =>
        method === 'POST' && path.endsWith('/migrate') && lost++ === 0 ? {drop: 'after'} : undefined
      const {exitCode, result} = await move('vm', 'git', '--to', 'pve1')
      expect(exitCode).to.equal(0)
      expect(result.node).to.equal('pve1')
      expect(cluster.requests.filter(({path}) => path.endsWith('/migrate')).length).to.be.at.most(2)
    })

    it('reports the error of a failed migration task', async () => {
      await cluster.simulator.faults.add({kind: 'task-fail', type: 'qmigrate', text: 'migration aborted'})
      const {exitCode, result} = await move('vm', 'git', '--to', 'pve1')
      expect(exitCode).to.equal(7)
      expect(result.error.upid).to.contain('qmigrate')
    })

    it('migrates several guests, and names those that failed', async () => {
      const {exitCode, result} = await move('vm', 'git', 'scratch', 'ci', '--to', 'pve1')
      expect(exitCode).to.equal(9)
      expect(result.summary).to.deep.equal({ok: 2, failed: 1})
    })
  })
}

describe('a running, replicated VM with a snapshot', () => {
  let cluster: TestCluster
  before(async () => {
    cluster = await startCluster({pveVersion: '9.3'})
  })
  after(() => cluster.stop())

  const run = async (line: string, exitCode = 0) => {
    const outcome = await cluster.run(['proxmox', ...line.split(' '), '--json'])
    expect(outcome.exitCode, `${line}: ${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
    return outcome.json()
  }

  it('moves only to its replica and back, and only if every disk is replicated', async () => {
    await run('storage add zfspool tank --pool rpool')
    await run('vm create hub --empty --vmid 300 --node pve1 --storage tank --disk 1GiB --memory 512MiB --start')
    await run('snapshot create hub before')
    cluster.simulator.world.store.of('replication').put('300-0', {guest: 300, source: 'pve1', target: 'pve2'})
    const refused = await run('vm migrate hub --to pve3 --with-local-disks', 8)
    expect(refused.error.hint).to.contain('Shut it down')
    const {moves} = await run('node drain pve1 --with-local-disks --dry-run')
    expect(moves.find(({vmid}: {vmid: number}) => vmid === 300)).to.include({to: 'pve2'})
    await run('vm migrate hub --to pve2 --with-local-disks')
    await run('vm migrate hub --to pve1 --with-local-disks')
    await run('vm config set hub scsi1=tank:1,replicate=0')
    await run('vm migrate hub --to pve2 --with-local-disks', 8)
  })
})
