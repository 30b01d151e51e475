import {expect} from 'chai'
import {startSimulator} from '../../../../src/simulator/start-simulator.js'
import type {Answer} from '../../../helpers/proxmox/api-world.js'
import {type Asked, type Cluster, openCluster} from '../../../helpers/proxmox/cluster-world.js'
import {clientOf} from '../../../helpers/proxmox/simulator-client.js'

const GIB = 1024 ** 3
const MIB = 1024 ** 2
/** Nodes send their figures so often. */
const CYCLE = 10

describe('guests in /cluster/resources', () => {
  let cluster: Cluster
  beforeEach(() => {
    cluster = openCluster()
  })
  afterEach(() => cluster.close())

  const pass = (seconds: number) => cluster.world.clock.advance(seconds)
  const listed = async (vmid = 100, requested: Asked = {}): Promise<Answer> =>
    (await cluster.call('GET /cluster/resources', {type: 'vm'}, requested)).find((entry: Answer) => entry.vmid === vmid)
  const live = async (vmid = 100) =>
    (await cluster.call('GET /nodes/n1/qemu')).find((entry: Answer) => entry.vmid === vmid)
  const onNode = async (path: string, node = 'n1') =>
    (await cluster.call(`GET ${path}`)).find((entry: Answer) => entry.node === node)
  const done = async (request: string, params = {}, requested: Asked = {}) =>
    expect(await cluster.outcome(request, params, requested), request).to.match(/^(?:200 null|task: OK)$/)
  /** Waits for the moment at which a node sends its figures. */
  const nextUpdate = (node = 'n1') =>
    pass(CYCLE - (((cluster.world.clock.nowMs() - cluster.world.broadcasts.sentAt(node)) / 1000) % CYCLE))

  it('a new guest has no details until its node has sent statistics', async () => {
    await nextUpdate()
    await cluster.make(['n1 qemu', {vmid: 100, name: 'web'}])
    expect(await listed()).to.deep.equal({id: 'qemu/100', vmid: 100, type: 'qemu', node: 'n1', status: 'unknown'})
    expect(await live()).to.include({name: 'web', status: 'stopped'})
    await nextUpdate()
    expect(await listed()).to.include({name: 'web', status: 'stopped', template: 0, maxmem: 64 * MIB})
  })

  it('names, states and statistics change with the next update, and node, lock and tags at once', async () => {
    await cluster.make(['n1 qemu', {vmid: 100, name: 'web'}])
    await nextUpdate()
    await done('POST /nodes/n1/qemu/100/status/start')
    await done('PUT /nodes/n1/qemu/100/config', {name: 'db', tags: 'blue', lock: 'backup'}, {user: 'root@pam'})
    expect(await listed()).to.include({name: 'web', status: 'stopped', uptime: 0, tags: 'blue', lock: 'backup'})
    expect(await live()).to.include({name: 'db', status: 'running'})
    await nextUpdate()
    const {uptime} = await listed()
    expect(await listed()).to.include({name: 'db', status: 'running'})
    await pass(CYCLE - 1)
    expect(await listed()).to.include({uptime})
    await pass(1)
    expect(await listed()).to.include({uptime: uptime + CYCLE})
  })

  it('each node sends its update at its own time', async () => {
    await cluster.make(['n1 qemu', {vmid: 100}], ['n2 qemu', {vmid: 200}])
    await pass(CYCLE)
    await nextUpdate('n1')
    await done('PUT /nodes/n1/qemu/100/config', {name: 'one'})
    await done('PUT /nodes/n2/qemu/200/config', {name: 'two'})
    await nextUpdate('n2')
    expect([(await listed(100)).name, (await listed(200)).name]).to.deep.equal(['VM 100', 'two'])
    await nextUpdate('n1')
    expect((await listed(100)).name).to.equal('one')
  })

  it("a deleted guest's details are shown for five minutes, for any guest with its VMID", async () => {
    await cluster.make(['n1 qemu', {vmid: 100, name: 'old'}])
    await done('POST /nodes/n1/qemu/100/template')
    await nextUpdate()
    await done('DELETE /nodes/n1/qemu/100')
    expect(await listed()).to.equal(undefined)
    await pass(270)
    await cluster.make(['n2 qemu', {vmid: 100, name: 'new', memory: 32}])
    expect(await listed()).to.include({name: 'old', template: 1, maxmem: 64 * MIB, node: 'n2'})
    await nextUpdate('n2')
    expect(await listed()).to.include({name: 'new', template: 0, maxmem: 32 * MIB})

    await done('DELETE /nodes/n2/qemu/100')
    await pass(305)
    await cluster.make(['n1 qemu', {vmid: 100, name: 'newest'}])
    expect(await listed())
      .to.include({status: 'unknown'})
      .and.not.have.property('name')
  })

  it("since 9.2, a deleted guest's tags also stay until the next update", async () => {
    cluster.close()
    cluster = openCluster('9.2')
    await cluster.make(['n1 qemu', {vmid: 100, name: 'old', tags: 'blue'}])
    await nextUpdate()
    await done('PUT /nodes/n1/qemu/100/config', {tags: 'green'})
    expect((await listed()).tags).to.equal('green')
    await done('DELETE /nodes/n1/qemu/100')
    await cluster.make(['n1 qemu', {vmid: 100, name: 'new', tags: 'red'}])
    expect(await listed()).to.include({name: 'old', tags: 'blue'})
    await nextUpdate()
    expect(await listed()).to.include({name: 'new', tags: 'red'})
  })

  it('each server process caches the resource list for two seconds', async () => {
    await cluster.make(['n1 qemu', {vmid: 100, name: 'web'}])
    await nextUpdate()
    await done('PUT /nodes/n1/qemu/100/config', {name: 'db'})
    await pass(CYCLE - 1 - (cluster.world.clock.nowMs() - cluster.world.broadcasts.sentAt('n1')) / 1000)
    expect((await listed(100, {worker: 'a'})).name).to.equal('web')
    await pass(1)
    expect((await listed(100, {worker: 'b'})).name).to.equal('db')
    expect((await listed(100, {worker: 'a'})).name).to.equal('web')
    await pass(1)
    expect((await listed(100, {worker: 'a'})).name).to.equal('db')
  })

  it("a paused VM, or one started only for its backup, has QEMU's status", async () => {
    await cluster.make(['n1 qemu', {vmid: 100, scsi0: 'shared:1'}], ['n1 qemu', {vmid: 101}])
    await done('POST /nodes/n1/qemu/101/status/start')
    await done('POST /nodes/n1/qemu/101/status/suspend')
    const upid = await cluster.call('POST /nodes/n1/vzdump', {vmid: 100, storage: 'shared', bwlimit: 50_000})
    await pass(CYCLE + 2)
    expect((await listed(101)).status).to.equal('paused')
    expect(await listed()).to.include({status: 'prelaunch', lock: 'backup'})
    expect(await cluster.call('GET /nodes/n1/qemu/100/status/current')).to.include({
      status: 'running',
      qmpstatus: 'prelaunch',
    })
    await pass(30)
    expect(cluster.world.tasks.get(upid)?.status).to.equal('OK')
    expect((await listed()).status).to.equal('stopped')
  })

  it('keeps a VM running that somebody has started while it was backed up', async () => {
    await cluster.make(['n1 qemu', {vmid: 100, scsi0: 'shared:1'}])
    const upid = await cluster.call('POST /nodes/n1/vzdump', {vmid: 100, storage: 'shared', bwlimit: 50_000})
    await pass(5)
    await done('POST /nodes/n1/qemu/100/status/start')
    await pass(30)
    expect(cluster.world.tasks.get(upid)?.status).to.equal('OK')
    expect(await live()).to.include({status: 'running'})
  })

  it('a guest that is being created shows a temporary configuration', async () => {
    await cluster.make(['n1 qemu', {vmid: 100, name: 'web', scsi0: 'shared:1'}])
    await cluster.outcome('POST /nodes/n1/qemu/100/status/start')
    const sent = cluster.world.broadcasts.sentAt('n1')
    await pass(CYCLE - 0.5 - (cluster.world.clock.nowMs() - sent) / 1000)
    await cluster.call('POST /nodes/n1/qemu/100/clone', {newid: 113, full: 1, name: 'copy'})
    await pass(0.6)
    expect(await listed(113)).to.include({name: 'VM 113', status: 'stopped', maxmem: 512 * MIB, lock: 'clone'})
    await pass(CYCLE)
    expect(await listed(113))
      .to.include({name: 'copy', maxmem: 64 * MIB})
      .and.not.have.property('lock')
  })

  it('the list goes stale while pvestatd hangs, and the node is unknown after five minutes', async () => {
    await cluster.make(['n1 qemu', {vmid: 100, name: 'web'}])
    await nextUpdate()
    cluster.world.broadcasts.silence('n1')
    await done('PUT /nodes/n1/qemu/100/config', {name: 'db'})
    await pass(290)
    expect(await listed()).to.include({name: 'web'})
    expect((await onNode('/nodes')).status).to.equal('online')
    await pass(10)
    expect(await listed())
      .to.include({status: 'unknown'})
      .and.not.have.property('name')
    expect((await onNode('/nodes')).status).to.equal('unknown')
    expect((await onNode('/cluster/resources')).status).to.equal('unknown')
    expect(await live()).to.include({name: 'db'})
    cluster.world.broadcasts.speakIn(1, 'n1')
    await pass(1)
    expect(await listed()).to.include({name: 'db'})
    expect((await onNode('/nodes')).status).to.equal('online')
  })

  it('a new storage is not listed until its node has sent statistics, although it is usable', async () => {
    await cluster.call('POST /storage', {storage: 'fast', type: 'dir', path: '/srv/fast', content: 'images'})
    const seen = async (node: string) =>
      (await cluster.call('GET /cluster/resources', {type: 'storage'})).find(
        ({id}: Answer) => id === `storage/${node}/fast`,
      )
    expect(await seen('n1'))
      .to.include({status: 'unknown', plugintype: 'dir', content: 'images'})
      .and.not.have.property('maxdisk')
    expect(await cluster.call('GET /nodes/n1/storage/fast/status')).to.include({active: 1})
    await nextUpdate('n1')
    expect(await seen('n1')).to.include({status: 'available'})
    await nextUpdate('n2')
    expect(await seen('n2')).to.include({status: 'available'})
  })

  it('the statistics of nodes and storages go stale too', async () => {
    await cluster.make(['n1 qemu', {vmid: 100, memory: 512}])
    await nextUpdate()
    const figures = async () => {
      const storages: Answer[] = await cluster.call('GET /cluster/resources', {type: 'storage'})
      return {mem: (await onNode('/nodes')).mem, disk: storages.find(({id}) => id === 'storage/n1/local').disk}
    }

    const before = await figures()
    const free = async () => (await cluster.call('GET /nodes/n1/storage/local/status')).avail
    const avail = await free()
    await cluster.make(['n1 lxc', {vmid: 200, rootfs: 'local:1'}])
    await done('POST /nodes/n1/qemu/100/status/start')
    expect(await figures()).to.deep.equal(before)
    const taken = avail - (await free())
    expect(taken).to.be.within(1, GIB)
    await nextUpdate()
    const after = await figures()
    expect(after.mem).to.be.greaterThan(before.mem)
    expect(after.disk).to.equal(before.disk + taken)
  })
})

describe('a simulator whose time is instant', () => {
  const create = {vmid: '100', name: 'web'}

  it('at instant speed, new statistics arrive a moment later', async () => {
    const simulator = await startSimulator({fixture: 'empty', pveVersion: '8.4', speed: 'instant'})
    const {ask, exitStatus} = clientOf(simulator)
    const listed = async () => (await ask('GET', '/cluster/resources', {type: 'vm'})).data[0]
    await exitStatus((await ask('POST', '/nodes/pve1/qemu', create)).data)
    while ((await listed()).name === undefined);
    expect((await listed()).name).to.equal('web')
    await simulator.stop()
  })

  it('a test can hold statistics back and release them', async () => {
    const simulator = await startSimulator({fixture: 'demo', pveVersion: '8.4', speed: 'instant', holdUpdates: true})
    const {ask, exitStatus} = clientOf(simulator)
    const listed = async (vmid: number) =>
      (await ask('GET', '/cluster/resources', {type: 'vm'})).data.find((entry: Answer) => entry.vmid === vmid)
    await exitStatus((await ask('POST', '/nodes/pve1/qemu', {...create, vmid: '900'})).data)
    expect(await listed(900)).to.include({status: 'unknown'})
    simulator.sendUpdates()
    expect(await listed(900)).to.include({name: 'web', status: 'stopped'})
    await ask('PUT', '/nodes/pve1/qemu/900/config', {name: 'db'})
    expect(await listed(900)).to.include({name: 'web'})

    const {id} = await simulator.faults.add({kind: 'pvestatd-hang', node: 'pve1'})
    simulator.sendUpdates()
    expect(await listed(900)).to.include({name: 'web'})
    await simulator.advance(300)
    expect(await listed(900)).to.include({status: 'unknown'})
    await simulator.faults.clear(id)
    simulator.sendUpdates()
    expect(await listed(900)).to.include({name: 'db'})
    await simulator.stop()
  })

  it('a node whose pvestatd hangs is unknown until it continues', async () => {
    const simulator = await startSimulator({fixture: 'demo', pveVersion: '8.4', speed: 'instant'})
    const {ask} = clientOf(simulator)
    const status = async () =>
      (await ask('GET', '/nodes')).data.find(({node}: Answer) => node === 'pve2').status as string
    await simulator.faults.add({kind: 'pvestatd-hang', node: 'pve2'})
    expect(await status()).to.equal('unknown')
    expect((await ask('GET', '/nodes/pve2/qemu')).status).to.equal(200)
    await simulator.faults.add({kind: 'pvestatd-resume', node: 'pve2'})
    expect(simulator.faults.list()).to.deep.equal([])
    simulator.sendUpdates()
    expect(await status()).to.equal('online')
    await simulator.stop()
  })
})
