import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import sinon from 'sinon'
import type {ClusterResources} from '../../../../src/domain/cluster/resources.js'
import {failure} from '../../../../src/domain/failure.js'
import {AccessRepository} from '../../../../src/repositories/access/access.js'
import {ConfigRepository} from '../../../../src/repositories/guest/config.js'
import {GuestRepository, NewGuestRepository} from '../../../../src/repositories/guest/guests.js'
import {NodeRepository} from '../../../../src/repositories/node/nodes.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {DownloadRepository} from '../../../../src/repositories/storage/files.js'
import {NodeStorageRepository} from '../../../../src/repositories/storage/node-storages.js'
import {planGuests} from '../../../../src/services/create/create.js'
import type {VmCreateRequest} from '../../../../src/services/create/request.js'
import {VMS} from '../../../../src/services/create/vm.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {plain} from '../../../helpers/cli/plain.js'
import {vmRequest as request} from '../../../helpers/guests/vm-request.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const GIB = 2 ** 30
const UPID = 'UPID:a:00000001:00000001:6B017633:qmcreate:101:root@pam:'
const DOWNLOAD = 'UPID:a:00000002:00000001:6B017633:download:debian.qcow2:root@pam:'

const storage = (node: string, name: string, content: string[]) => ({
  storage: name,
  node,
  available: true,
  shared: false,
  content,
  totalBytes: 100 * GIB,
  usedBytes: GIB,
})
const resources: ClusterResources = {
  nodes: ['a', 'b'].map((node) => ({node, status: 'online', memoryBytes: 16 * GIB, memoryUsedBytes: GIB})),
  guests: [],
  storages: ['a', 'b'].flatMap((node) => [storage(node, 'lvm', ['images']), storage(node, 'local', ['iso', 'import'])]),
}

function setUp(version = '9.2.1') {
  const pve = new StubPve()
  const stubs = {
    access: pve.stub(AccessRepository),
    cluster: pve.stub(Inventory),
    creations: pve.stub(NewGuestRepository),
    downloads: pve.stub(DownloadRepository),
    guests: pve.stub(GuestRepository),
    devices: pve.stub(ConfigRepository),
    nodes: pve.stub(NodeRepository),
    storages: pve.stub(NodeStorageRepository),
    tasks: pve.stub(TaskRepository),
  }
  stubs.access.version.callsFake(() => okAsync(version))
  stubs.cluster.resources.callsFake(() => okAsync(resources))
  stubs.cluster.current.callsFake(() => okAsync(resources))
  stubs.creations.create.callsFake(() => okAsync(UPID))
  stubs.downloads.start.callsFake(() => okAsync(DOWNLOAD))
  stubs.guests.config.callsFake(() => okAsync({scsi0: 'lvm:vm-101-disk-0,size=3G', boot: 'order=scsi0'}))
  stubs.devices.resize.callsFake(() => okAsync(undefined))
  stubs.nodes.bridges.callsFake(() => okAsync(['vmbr0']))
  stubs.nodes.cpuFlags.returns(okAsync([]))
  const downloaded = [{volume: 'local:import/debian.qcow2', content: 'import'}]
  stubs.storages.volumes.callsFake(() => okAsync(stubs.downloads.start.called ? downloaded : []))
  stubs.storages.list.callsFake(() => okAsync([]))
  const create = (requested: VmCreateRequest) =>
    planGuests(pve, VMS, [{request: requested}]).andThen(([plan]) => plan!.apply({deadline: 1_000_000}))
  return {...stubs, pve, create}
}

const url = {kind: 'url', url: 'https://example.com/debian.qcow2', file: 'debian.qcow2'} as const
const fromUrl = request({source: {kind: 'image', image: url}})
const sent = (creations: {create: sinon.SinonStub}) => creations.create.firstCall.args[4] as Record<string, unknown>

describe('creating VMs', () => {
  it('uses no CPU type that an old release lacks', async () => {
    const old = setUp('7.4-17')
    await old.create(request())
    expect(sent(old.creations)).not.to.have.property('cpu')
    const current = setUp()
    await current.create(request())
    expect(sent(current.creations)).to.include({cpu: 'x86-64-v2-AES'})
  })

  it('refuses what a release lacks, before anything is sent', async () => {
    const {create, creations, downloads} = setUp('7.4-17')
    const imported = expectErr(await create(fromUrl))
    expect(imported.kind).to.equal('not-supported')
    expect(imported.message).to.contain('requires Proxmox VE 8.4; this server runs 7.4')
    const volume = request({source: {kind: 'image', image: {kind: 'volume', volume: 'local:import/a.raw'}}})
    expect(expectErr(await create(volume)).kind).to.equal('not-supported')
    expect(expectErr(await create(request({cloudInit: {upgrade: true}}))).kind).to.equal('not-supported')
    sinon.assert.notCalled(creations.create)
    sinon.assert.notCalled(downloads.start)
  })

  it('a finished task whose disk is missing is a failure', async () => {
    const {create, guests} = setUp()
    guests.config.callsFake(() => okAsync({boot: 'order=scsi0'}))
    const failed = expectErr(await create(fromUrl))
    expect(failed.message).to.contain('scsi0 is missing')
    expect(plain(failed.hint)).to.contain('vm delete 101')
    expect(failed.details).to.deep.include({done: ['create'], vmid: 101})
  })

  it('grows an imported disk, and says so where it is too big already', async () => {
    const growing = setUp()
    const requested = (gib: number) => ({...fromUrl, layers: {...fromUrl.layers, requested: {diskBytes: gib * GIB}}})
    await growing.create(requested(8))
    expect(growing.devices.resize.firstCall.args.slice(1)).to.deep.equal(['scsi0', '8G', undefined])
    const same = setUp()
    expect(expectOk(await same.create(requested(3)))).not.to.have.property('warnings')
    const big = setUp()
    const made = expectOk(await big.create(requested(1)))
    expect(made.warnings?.[0]).to.contain('already larger (3 GiB)')
    for (const {devices} of [same, big]) sinon.assert.notCalled(devices.resize)
  })

  it('downloads an image once for several VMs on one node', async () => {
    const {downloads, pve, creations} = setUp()
    const requested = {...fromUrl, node: 'a'}
    const plans = expectOk(await planGuests(pve, VMS, [{request: requested, count: 3}]))
    const done = await Promise.all(plans.map((plan) => plan.apply({deadline: 1_000_000})))
    expect(done.every((result) => result.isOk())).to.equal(true)
    expect(downloads.start.callCount).to.equal(1)
    expect(creations.create.callCount).to.equal(3)
  })

  it('reuses an image that someone else has downloaded meanwhile', async () => {
    const {create, tasks} = setUp()
    tasks.status
      .onFirstCall()
      .returns(okAsync({running: false, exitStatus: 'refusing to override existing file', startedAt: new Date(0)}))
    expect((await create(fromUrl)).isOk()).to.equal(true)
  })

  it('uses a file that it cannot compare, and warns', async () => {
    const {create, downloads, storages} = setUp()
    storages.volumes.callsFake(() =>
      okAsync([{volume: 'local:import/debian.qcow2', content: 'import', sizeBytes: 5000}]),
    )
    downloads.facts.callsFake(() => errAsync(failure('unexpected', 'the web is down')))
    const made = expectOk(await create(fromUrl))
    expect(made.source).to.include({downloaded: false})
    expect(made.warnings?.[0]).to.contain('may be outdated')
    sinon.assert.notCalled(downloads.start)
  })

  it('looks for a volume where this login may look, and leaves the rest to the server', async () => {
    const {create, creations, storages} = setUp()
    storages.volumes.callsFake((node) =>
      node === 'a' ? okAsync([]) : errAsync(failure('permission', 'no Datastore.Audit')),
    )
    await create(request({source: {kind: 'iso', volume: 'local:iso/a.iso'}}))
    expect(creations.create.firstCall.args[1]).to.equal('b')
  })

  it("imports another VM's disk on that VM's node only", async () => {
    const {create, cluster, creations, storages} = setUp()
    const owner = {vmid: 77, type: 'qemu', node: 'b', status: 'stopped', template: false, tags: []} as const
    cluster.current.callsFake(() => okAsync({...resources, guests: [owner]}))
    const volume = 'lvm:vm-77-disk-0'
    storages.volumes.callsFake(() => okAsync([{volume, content: 'images', vmid: 77}]))
    await create(request({source: {kind: 'image', image: {kind: 'volume', volume}}}))
    expect(creations.create.firstCall.args[1]).to.equal('b')
  })

  it('warns if two of the new VMs get the same name', async () => {
    const batch = {request: request({allowDuplicate: true})}
    const plans = expectOk(await planGuests(setUp().pve, VMS, [batch, batch]))
    expect(plans.map(({warnings}) => warnings.length)).to.deep.equal([0, 1])
  })

  it('places each VM after the previous ones, and none if one does not fit', async () => {
    const {pve, creations} = setUp()
    const requested = request({
      start: true,
      layers: {requested: {memoryBytes: 6 * GIB}, nodeDefaults: {}, defaults: {}},
    })
    const plans = expectOk(await planGuests(pve, VMS, [{request: requested, count: 4}]))
    expect(plans.map(({preview: {name, node, vmid}}) => `${name} ${node} ${vmid}`)).to.deep.equal([
      'web-1 a 101',
      'web-2 b 102',
      'web-3 a 103',
      'web-4 b 104',
    ])
    const failed = expectErr(await planGuests(pve, VMS, [{request: requested, count: 5}]))
    expect(failed.kind).to.equal('no-capacity')
    expect(failed.message).to.match(/^only 4 of 5 guests can be placed: /)
    sinon.assert.notCalled(creations.create)
  })

  it('stops a VM that runs before it removes it again', async () => {
    const {create, guests} = setUp()
    guests.start.callsFake(() => okAsync(UPID))
    guests.stop.callsFake(() => okAsync(UPID))
    guests.delete.callsFake(() => okAsync(UPID))
    guests.status.onFirstCall().returns(errAsync(failure('unexpected', 'out of luck')))
    guests.status.callsFake(() => okAsync('running'))
    const failed = expectErr(await create(request({start: true, removeOnFailure: true})))
    expect(failed.kind).to.equal('rolled-back')
    sinon.assert.callOrder(guests.start, guests.stop, guests.delete)
  })
})
