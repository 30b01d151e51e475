import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

for (const pveVersion of RELEASES) {
  describe(`migrate on ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})

    const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET')

    it('migrates a running VM, and does nothing the second time', async () => {
      const result = await homelab.json('vm migrate git --to pve1')
      expect(result).to.include({from: 'pve2', node: 'pve1', status: 'running', manner: 'online', changed: true})
      expect(result.task.outcome).to.equal('ok')
      const again = await homelab.json('vm migrate git --to pve1')
      expect(again).to.include({node: 'pve1', changed: false})
    })

    it('migrates stopped guests, and restarts containers only on request', async () => {
      expect(await homelab.json('vm migrate scratch --to pve1')).to.include({manner: 'offline', status: 'stopped'})
      const refused = await homelab.json('lxc migrate proxy --to pve1', {exitCode: 8})
      expect(refused.error.hint).to.contain('--restart')
      const result = await homelab.json('lxc migrate proxy --to pve1 --restart')
      expect(result).to.include({node: 'pve1', status: 'running', manner: 'restart'})
    })

    it('refuses before anything is sent, and says what to do', async () => {
      const refusals: readonly (readonly [number, string, string])[] = [
        [8, 'on local storage', 'db --to pve2'],
        [8, 'nas is not on pve3', 'git --to pve3'],
        [5, 'node "pve9" not found', 'git --to pve9'],
      ]
      for (const [code, message, args] of refusals) {
        const result = await homelab.json(`vm migrate ${args}`, {exitCode: code})
        expect(result.error.message).to.contain(message)
      }

      expect(writes()).to.deep.equal([])
    })

    it('refuses a node that lacks the mapped devices, and so does the server', async () => {
      const {store} = homelab.cluster.simulator.world
      const {config} = store.of('guests').get(103)!
      store.of('mappings').put('pci/gpu', {type: 'pci', map: ['node=pve2,path=0000:01:00.0,id=10de:1b80']})
      store.of('guests').update(103, {config: {...config, hostpci0: 'mapping=gpu'}})
      const result = await homelab.json('vm migrate scratch --to pve1', {exitCode: 8})
      expect(result.error.message).to.contain('pve1 has no mapped device for hostpci0')
      expect(writes()).to.deep.equal([])
      const auto = await homelab.json('vm migrate scratch --to auto', {exitCode: 8})
      expect(JSON.stringify(auto.error)).to.contain('no mapped device for hostpci0')
      const path = '/nodes/pve2/qemu/103/migrate'
      const forced = await homelab.run(`api post ${path} -d target=pve1 --wait --json`, {exitCode: 7})
      expect(forced.stdout).to.contain("can't migrate to 'pve1': missing mapped devices hostpci0")
    })

    it('moves a stopped VM with a shared folder that the target also has', async () => {
      const {store} = homelab.cluster.simulator.world
      const {config} = store.of('guests').get(103)!
      store.of('mappings').put('dir/media', {type: 'dir', map: ['node=pve1,path=/media', 'node=pve2,path=/media']})
      store.of('guests').update(103, {config: {...config, virtiofs0: 'media'}})
      const result = await homelab.json('vm migrate scratch --to pve1')
      expect(result.node).to.equal('pve1')
    })

    it('refuses a node that HA would move the guest back from', async () => {
      if (pveVersion !== '8.4') {
        await homelab.run('api post /cluster/ha/resources -d sid=vm:101')
        await homelab.run(
          'api post /cluster/ha/rules -d type=node-affinity -d rule=home -d resources=vm:101 -d nodes=pve2 -d strict=1',
        )
      } else {
        await homelab.run('api post /cluster/ha/groups -d group=home -d nodes=pve2 -d restricted=1')
        await homelab.run('api post /cluster/ha/resources -d sid=vm:101 -d group=home')
      }

      const before = writes().length
      const result = await homelab.json('vm migrate git --to pve1', {exitCode: 8})
      expect(result.error.message).to.contain('HA rule home keeps it on pve2')
      expect(writes()).to.have.length(before)
    })

    it('does not fill up the storage of the target', async () => {
      const storages = homelab.cluster.simulator.world.store.of('storages')
      const thin = storages.get('local-lvm')!
      storages.put('ssd', {...thin, storage: 'ssd'})
      storages.put('local-lvm', {...thin, usedBytes: 760 * 1024 ** 3})
      const line = 'vm migrate db --to pve3 --with-local-disks'
      for (const target of ['', '--target-storage local-lvm', '--target-storage ssd:local-lvm']) {
        const result = await homelab.json(`${line} ${target}`, {exitCode: 8})
        expect(result.error).to.include({code: 'no-capacity'})
      }

      expect(writes()).to.deep.equal([])
      for (const more of ['--overcommit', '--target-storage ssd', '--target-storage local-lvm:ssd']) {
        await homelab.json(`${line} ${more} --dry-run`)
      }
    })

    it('names the offline source or target node', async () => {
      await homelab.cluster.simulator.powerOff('pve2')
      const toOffline = await homelab.json('vm migrate db --to pve2', {exitCode: 8})
      expect(toOffline.error.code).to.equal('node-offline')
      expect(toOffline.error.hint).to.contain('--to auto')
      // A node that is off for long tells no names any more.
      const here = await homelab.json('vm migrate 101 --to pve1', {exitCode: 8})
      expect(here.error.code).to.equal('node-offline')
      expect(here.error.message).to.equal('cannot move VM 101: its node pve2 is offline')
      expect(writes()).to.deep.equal([])
    })

    it('chooses the best target node, and explains why', async () => {
      const {json, stderr} = await homelab.run('vm migrate git --json')
      expect(json()).to.include({from: 'pve2', node: 'pve1', manner: 'online'})
      expect(stderr).to.contain('to pve1 (the only eligible node: pve3: storage nas not available)')
    })

    it('gives the reason for each node if none is suitable', async () => {
      const result = await homelab.json('vm migrate db --to auto', {exitCode: 8})
      expect(result.error.message)
        .to.contain('no other node can take')
        .and.to.contain('pve2: scsi0 is on local storage local-lvm')
      const several = await homelab.json('vm migrate db git --to auto --dry-run', {exitCode: 9})
      expect(several.results[0].error.code).to.equal('refused')
      expect(several.results[1]).to.include({to: 'pve1'})
      await homelab.json('vm migrate git --to auto --target-storage nas', {exitCode: 2})
      expect(writes()).to.deep.equal([])
    })

    it('copies local disks when told to', async () => {
      const result = await homelab.json('vm migrate db --to pve2 --with-local-disks')
      expect(result).to.include({node: 'pve2', status: 'running'})
    })

    it('a dry run of migrate sends nothing, and prints the qm command', async () => {
      const result = await homelab.json('vm migrate git --to pve1 --dry-run')
      expect(result).to.deep.include({dryRun: true, node: 'pve2', to: 'pve1', running: true})
      const native = await homelab.json('vm migrate git --to pve1 --print-native')
      expect(native.commands).to.deep.equal([{node: 'pve2', command: 'qm migrate 101 pve1 --online 1'}])
      expect(writes()).to.deep.equal([])
    })

    it('migrates a stopped HA guest without waiting for it to run', async () => {
      await homelab.json('api post /cluster/ha/resources -d sid=vm:103 -d state=stopped')
      for (let state = ''; state !== 'stopped';) {
        const rows: {sid?: string; state: string}[] = await homelab.json('api get /cluster/ha/status/current')
        state = rows.find(({sid}) => sid === 'vm:103')?.state ?? ''
      }

      const result = await homelab.json('vm migrate scratch --to pve1 --timeout 20s')
      expect(result).to.include({from: 'pve2', node: 'pve1', status: 'stopped', manner: 'offline'})
    })

    it('migrates a cloud-init drive on local storage', async () => {
      await homelab.run('vm create fresh debian-12 --node pve1 --start')
      const result = await homelab.json('vm migrate fresh --to pve2 --with-local-disks')
      expect(result).to.include({node: 'pve2', manner: 'online'})
    })

    it('refuses local disks with snapshots before it shuts a container down', async () => {
      await homelab.run('snapshot create dns before')
      await homelab.run('snapshot create db before')
      homelab.cluster.requests.length = 0
      for (const [noun, name, flag] of [
        ['lxc', 'dns', '--restart'],
        ['vm', 'db', '--with-local-disks'],
      ] as const) {
        const result = await homelab.json(`${noun} migrate ${name} --to pve2 ${flag}`, {exitCode: 8})
        expect(result.error.code).to.equal('refused')
        expect(result.error.message).to.contain('with snapshots')
      }

      expect(writes()).to.deep.equal([])
    })

    it('waits until an HA guest has reached the target', async () => {
      await homelab.json('api post /cluster/ha/resources -d sid=vm:101 -d state=started')
      const result = await homelab.json('vm migrate git --to pve1')
      expect(result).to.include({node: 'pve1', status: 'running'})
      expect(result.task.upid).to.contain(':hamigrate:')
    })

    it('finds the task when the answer is lost, and moves once', async () => {
      let lost = 0
      homelab.cluster.intercept = ({method, path}) =>
        method === 'POST' && path.endsWith('/migrate') && lost++ === 0 ? {drop: 'after'} : undefined
      const result = await homelab.json('vm migrate git --to pve1')
      expect(result.node).to.equal('pve1')
      expect(homelab.cluster.requests.filter(({path}) => path.endsWith('/migrate')).length).to.be.at.most(2)
    })

    it('reports the error of a failed migration task', async () => {
      await homelab.cluster.simulator.faults.add({kind: 'task-fail', type: 'qmigrate', text: 'migration aborted'})
      const result = await homelab.json('vm migrate git --to pve1', {exitCode: 7})
      expect(result.error.upid).to.contain('qmigrate')
    })

    it('migrates several guests, and names those that failed', async () => {
      const result = await homelab.json('vm migrate git scratch ci --to pve1', {exitCode: 9})
      expect(result.summary).to.deep.equal({ok: 2, failed: 1})
    })
  })
}

describe('a running, replicated VM with a snapshot', () => {
  const homelab = useHomelab({cluster: {pveVersion: '9.3'}, shared: true})

  it('moves only to its replica and back, and only if every disk is replicated', async () => {
    await homelab.json('storage add zfspool tank --pool rpool')
    await homelab.json(
      'vm create hub --empty --vmid 300 --node pve1 --storage tank --disk 1GiB --memory 512MiB --start',
    )
    await homelab.json('snapshot create hub before')
    homelab.cluster.simulator.world.store.of('replication').put('300-0', {guest: 300, source: 'pve1', target: 'pve2'})
    const refused = await homelab.json('vm migrate hub --to pve3 --with-local-disks', {exitCode: 8})
    expect(refused.error.hint).to.contain('Shut it down')
    const {moves} = await homelab.json('node drain pve1 --with-local-disks --dry-run')
    expect(moves.find(({vmid}: {vmid: number}) => vmid === 300)).to.include({to: 'pve2'})
    await homelab.json('vm migrate hub --to pve2 --with-local-disks')
    await homelab.json('vm migrate hub --to pve1 --with-local-disks')
    await homelab.json('vm config set hub scsi1=tank:1,replicate=0')
    await homelab.json('vm migrate hub --to pve2 --with-local-disks', {exitCode: 8})
  })
})
