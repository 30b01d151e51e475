import {expect} from 'chai'
import {errAsync, ok, okAsync} from 'neverthrow'
import type {DestinationSettings, ServiceSettings} from '../../../../../src/autopilot/core/settings/settings.js'
import {primaryTarget} from '../../../../../src/autopilot/core/settings/target.js'
import type {Receipt} from '../../../../../src/autopilot/core/state/catalog-records.js'
import {proxmoxStorage} from '../../../../../src/autopilot/destinations/proxmox/destination.js'
import {guestCapturer} from '../../../../../src/autopilot/platforms/proxmox/capture.js'
import {componentsOf} from '../../../../../src/autopilot/platforms/proxmox/left-out-disks.js'
import type {Backup} from '../../../../../src/domain/backup/backup.js'
import {failure} from '../../../../../src/domain/failure.js'
import type {Guest} from '../../../../../src/domain/guest.js'
import type {ClusterNode} from '../../../../../src/domain/node/node.js'
import {AccessRepository} from '../../../../../src/repositories/access/access.js'
import {JobRepository} from '../../../../../src/repositories/cluster/jobs.js'
import {GuestRepository} from '../../../../../src/repositories/guest/guests.js'
import {TaskRepository} from '../../../../../src/repositories/node/tasks.js'
import {BackupRepository} from '../../../../../src/repositories/storage/backups.js'
import {StorageRepository} from '../../../../../src/repositories/storage/storages.js'
import {BackupChangeService} from '../../../../../src/services/backup/change.js'
import {BackupInventoryService} from '../../../../../src/services/backup/find.js'
import {BackupRunService} from '../../../../../src/services/backup/run.js'
import {Inventory} from '../../../../../src/services/lookup/inventory.js'
import {TaskService} from '../../../../../src/services/task/tasks.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {copyDestination, GUEST, guestService} from '../../../../helpers/autopilot/storage-lab.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {plain} from '../../../../helpers/cli/plain.js'
import {StubPve} from '../../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

const guest: Guest = {vmid: 101, name: 'db', type: 'qemu', node: 'a', status: 'running', template: false, tags: []}
const db = guestService('db', 'vm', {storage: 'nas'})
const RUN = '20260131-033000-abcd'

function volume(id: string, more: Partial<Backup> = {}): Backup {
  return {
    volume: id,
    time: '2026-01-31T03:30:00.000Z',
    sizeBytes: 10,
    protected: false,
    notes: `db (homelab ${RUN} db)`,
    storage: 'nas',
    node: 'a',
    shared: true,
    ...more,
  }
}

function receipt(id: string): Receipt {
  return {id, run: RUN, time: 0, sizeBytes: 10}
}

const GONE: Receipt = {...receipt('nas:backup/gone'), run: '20260130-033000-abcd'}

interface Scenario {
  readonly permissions?: object
  readonly definition?: object
  readonly copy?: DestinationSettings
}

async function setUp({copy, definition, permissions = {'/storage/nas': {'Datastore.Allocate': 1}}}: Scenario = {}) {
  const pve = new StubPve()
  const stored: Backup[] = []
  pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], storages: [], guests: [guest]}))
  pve.stub(BackupInventoryService).list.callsFake(() => okAsync({backups: stored, unseen: []}))
  pve.stub(BackupInventoryService).listWithHidden.callsFake(() => okAsync({backups: stored, unseen: []}))
  pve.stub(JobRepository).list.returns(okAsync([]))
  pve.stub(AccessRepository).permissions.returns(okAsync(permissions as never))
  pve
    .stub(StorageRepository)
    .list.returns(okAsync([{storage: 'nas', type: 'nfs', options: {}, ...definition}] as never))
  const vzdump = pve.stub(BackupRunService).run
  vzdump.callsFake(() => {
    stored.push(volume('nas:backup/new'))
    return okAsync({} as never)
  })
  const autopilot = new StubAutopilot({
    connect: async () => ok(pve),
    state: {
      runs: (_limit: number, id: string) => (id === RUN ? [{id}] : []),
      readValue: () => undefined,
      writeValue() {},
    },
  })
  const target = copy === undefined ? primaryTarget(DEFAULTS, db) : {name: 'db@copy', service: db, destination: copy}
  const destination = expectOk(await proxmoxStorage.open(target, autopilot))
  const tasks: string[] = []
  const store = () =>
    destination
      .begin({run: RUN, time: 0}, {isResumed: false, onTask: (task) => tasks.push(task)})
      .andThen((upload) => upload.write(GUEST).andThen(() => upload.commit({components: [{name: 'scsi0'}]})))
  return {autopilot, destination, pve, store, stored, tasks, vzdump}
}

describe('a Proxmox storage', () => {
  it('handles cluster guests at the primary destination, and at copy destinations with a storage or server', () => {
    const server = {server: 'pbs', datastore: 'main'}
    const matches = (service: ServiceSettings) =>
      [{storage: 'usb'}, {server}, {root: '/mnt'}].map((backup) =>
        proxmoxStorage.matches({name: '', service, destination: copyDestination('copy', backup)}),
      )
    const files: ServiceSettings = {...db, type: 'generic'}
    expect([matches(db), matches(files)]).to.deep.equal([
      [true, true, false],
      [false, false, false],
    ])
    expect([db, files].map((service) => proxmoxStorage.matches(primaryTarget(DEFAULTS, service)))).to.eql([true, false])
  })

  it('repeats vzdump until the run has a backup, and returns its receipt with the summary', async () => {
    const {store, vzdump} = await setUp()
    vzdump.onFirstCall().resolves(ok({} as never))
    expect(expectOk(await store()).receipt).to.deep.equal({
      id: 'nas:backup/new',
      run: RUN,
      time: Date.UTC(2026, 0, 31, 3, 30),
      sizeBytes: 10,
      components: [{name: 'scsi0'}],
    })
    expect(vzdump.callCount).to.equal(2)
    expect(vzdump.firstCall.args[1]).to.include({storage: 'nas', mode: 'snapshot', remove: false})
  })

  it('does not take a second backup with the note of a known one for its own', async () => {
    const {destination, pve, stored} = await setUp()
    pve.stub(BackupRepository).config.returns(okAsync('smbios1: uuid=1234\n'))
    stored.push(volume('nas:backup/forged'), volume('nas:backup/real'))
    const {replicas} = expectOk(await destination.list({known: [receipt('nas:backup/real')]}))
    expect(replicas.map(({isExternal}) => isExternal)).to.deep.equal([true, undefined])
  })

  it('gives up after three vzdump attempts without a backup', async () => {
    const {store, vzdump} = await setUp()
    vzdump.callsFake(() => okAsync({} as never))
    expect(expectErr(await store()).kind).to.equal('task-failed')
    expect(vzdump.callCount).to.equal(3)
  })

  it("writes a copy to the storage of its destination, not to the service's storage", async () => {
    const {store, vzdump} = await setUp({copy: copyDestination('copy', {storage: 'usb'})})
    await store()
    expect(vzdump.firstCall.args[1]).to.include({storage: 'usb'})
  })

  for (const [definition, prunesItself] of [
    [{type: 'pbs'}, true],
    [{options: {'prune-backups': 'keep-last=3'}}, true],
    [{options: {maxfiles: 2}}, true],
    [{options: {'prune-backups': 'keep-all=1', maxfiles: 0}}, undefined],
    [{}, undefined],
  ] as const) {
    it(`says that a storage with ${JSON.stringify(definition)} ${prunesItself ? 'prunes' : 'keeps'} backups`, async () => {
      const {destination} = await setUp({definition})
      expect(expectOk(await destination.list({known: [GONE]})).prunesItself).to.equal(prunesItself)
    })
  }

  it('waits for a running vzdump of the same run instead of starting another', async () => {
    const {pve, store, stored, tasks, vzdump} = await setUp()
    const task = (upid: string, state: string) => ({upid, state, node: 'a'}) as never
    pve.stub(TaskRepository).list.callsFake(() => okAsync([task('old', 'ok'), task('running', 'running')]))
    pve.stub(TaskService).wait.callsFake((upid, _title, {onTask}) => {
      onTask?.(upid)
      onTask?.(undefined)
      stored.push(volume('nas:backup/new'))
      return okAsync({} as never)
    })
    expect([(await store()).isOk(), tasks, vzdump.callCount]).to.deep.equal([true, ['running'], 0])
  })

  it('lists every complete backup of the guest, and deletes only its own', async () => {
    const {destination, pve, stored} = await setUp()
    pve.stub(BackupRepository).config.returns(okAsync('smbios1: uuid=1234\n'))
    stored.push(
      volume('nas:backup/mine', {protected: true, verified: false}),
      volume('nas:backup/manual', {notes: 'by hand'}),
      volume('nas:backup/incomplete', {sizeBytes: 1}),
      volume('nas:backup/safety', {safetyCopy: true}),
      volume('nas:backup/photos', {notes: `photos (homelab ${RUN} photos)`}),
    )
    const {replicas} = expectOk(await destination.list({known: []}))
    expect(replicas.map(({receipt: {id}}) => id)).to.deep.equal([
      'nas:backup/mine',
      'nas:backup/manual',
      'nas:backup/photos',
    ])
    for (const external of replicas.slice(1)) {
      expect(external).to.include({isAuthentic: true, isExternal: true})
      for (const claimed of [external.receipt, receipt(external.receipt.id)]) {
        expect(expectErr(await destination.delete([claimed])).kind).to.equal('protected')
      }
    }

    expect(replicas[0]).to.deep.include({
      isProtected: true,
      isVerified: true,
      damage: {message: 'backup nas:backup/mine failed its verification on the backup server'},
    })
  })

  it('distinguishes the synced copy on another backup server from a second storage for the same datastore', async () => {
    const objectIds = []
    for (const [storage, server] of [
      ['nas', 'home'],
      ['alias', 'home'],
      ['remote', 'office'],
    ] as const) {
      const definition = {storage, type: 'pbs', options: {server, datastore: 'main'}}
      const {destination, stored} = await setUp({definition, copy: copyDestination('copy', {storage})})
      stored.push(volume(`${storage}:backup/vm/101/2026-01-31T03:30:00Z`, {storage}))
      objectIds.push(expectOk(await destination.list({known: []})).replicas[0]!.objectId)
    }

    expect(objectIds[0]).to.equal(objectIds[1]).and.not.to.equal(objectIds[2])
  })

  it('offers a backup on a backup server only natively', async () => {
    const {destination, stored} = await setUp()
    const id = 'nas:backup/ct/101/2026-01-31T03:30:00Z'
    stored.push(volume(id))
    const payload = expectOk(await destination.get(receipt(id), () => {}))
    expect(payload).to.have.keys('native', 'describeOriginal')
    expect(expectErr(await destination.files(receipt(id))).kind).to.equal('not-supported')
  })

  it('reports damage if a backup is gone, has another size, or failed its verification', async () => {
    const {destination, stored} = await setUp()
    const {sizeBytes: _, ...sizeless} = volume('sizeless')
    stored.push(volume('fine'), volume('bad', {verified: false}), volume('short', {sizeBytes: 9}), sizeless)
    const results = await Promise.all(
      ['fine', 'bad', 'short', 'sizeless', 'gone'].map((id) =>
        destination.verify(receipt(id), 'full').unwrapOr(undefined),
      ),
    )
    expect(results).to.deep.equal([
      {kind: 'read', sizeBytes: 10},
      {kind: 'damaged', message: 'backup bad failed its verification on the backup server'},
      {kind: 'damaged', message: 'backup short has 9 B instead of 10 B'},
      {kind: 'read', sizeBytes: 10},
      {kind: 'damaged', message: 'backup gone no longer exists'},
    ])
  })

  it('deletes backups until one fails, and ignores those that are already gone', async () => {
    const {destination, pve, stored} = await setUp()
    stored.push(...['vanishing', 'denied', 'c', 'd'].map((id) => volume(id)))
    const requested: string[] = []
    pve.stub(BackupChangeService).delete.callsFake(({volume: id}) => {
      requested.push(id)
      if (id === 'vanishing') return errAsync(failure('not-found', id))
      return id === 'denied' ? errAsync(failure('permission', id)) : okAsync({} as never)
    })
    expect((await destination.delete(['gone', 'vanishing', 'c'].map(receipt))).isOk()).to.equal(true)
    expect(expectErr(await destination.delete(['denied', 'd'].map(receipt))).kind).to.equal('permission')
    expect(requested).to.deep.equal(['vanishing', 'c', 'denied'])
  })
})

describe('capturing a guest', () => {
  async function components(type: Guest['type'], current: object, pending = current) {
    const pve = new StubPve()
    pve.stub(GuestRepository).config.callsFake((_, options) => okAsync((options?.current ? current : pending) as never))
    return expectOk(await componentsOf(pve, {...guest, type}))
  }

  it("fails as offline while the guest's node is down, even after the cluster has forgotten the guest's name", async () => {
    const {autopilot, pve} = await setUp()
    const {name: _, ...nameless} = guest
    const check = async () => expectErr(await guestCapturer(db, autopilot).check())
    for (const listed of [guest, nameless]) {
      const guests: Guest[] = [{...listed, status: 'unknown'}]
      const nodes: ClusterNode[] = [{node: 'a', status: 'offline'}]
      pve.stub(Inventory).resources.returns(okAsync({nodes, storages: [], guests}))
      pve.stub(Inventory).current.returns(okAsync({nodes, storages: [], guests}))
      pve.stub(Inventory).status.returns(okAsync({members: []}))
      expect(await check()).to.deep.include({kind: 'node-offline', message: 'node a is offline', details: {node: 'a'}})
      const cluster = {name: 'lab', quorate: false}
      pve.stub(Inventory).status.returns(okAsync({members: [], cluster}))
      expect((await check()).kind).to.equal('no-quorum')
    }
  })

  it('names the included and excluded disks of a VM, but no CD-ROM drive', async () => {
    const config = {
      scsi0: 'nas:vm-1-disk-0,size=8G',
      scsi1: 'nas:vm-1-disk-1,backup=0,size=32G',
      ide2: 'none,media=cdrom',
      virtiofs0: 'dirid=photos',
    }
    expect(plain(await components('qemu', config))).to.deep.equal([
      {name: 'scsi0'},
      {
        name: 'scsi1',
        leftOut: 'the backup option is off for this disk',
        remedy: 'homelab proxmox vm disk set 101 scsi1 --backup',
      },
      {name: 'virtiofs0', leftOut: 'this mount is a folder on the node; back it up as a service of type generic'},
    ])
  })

  it('names the included and excluded mount points of a container', async () => {
    const found = await components('lxc', {
      rootfs: 'nas:subvol-1-disk-0,size=8G',
      mp0: 'nas:subvol-1-disk-1,mp=/data,size=8G',
      mp1: '/srv/photos,mp=/photos',
      mp2: 'nas:a,mp=/b,backup=1',
      lxc: [
        ['lxc.mount.entry', '/dev/dri dev/dri none bind,optional,create=dir'],
        ['lxc.mount.entry', '/srv/films srv/films none bind 0 0'],
      ],
    })
    expect(found.map(({leftOut, name}) => (leftOut === undefined ? name : `-${name}`))).to.deep.equal([
      '-mp0',
      '-mp1',
      'mp2',
      'rootfs',
      '-/srv/films',
    ])
    expect(plain(found[0]!.remedy)).to.contain('lxc disk set 101 mp0 --backup')
  })

  it('suggests a restart for a pending backup option, and attaching a detached disk', async () => {
    const current = {mp0: 'nas:a,mp=/a', unused0: 'nas:b'}
    const found = await components('lxc', current, {...current, mp0: 'nas:a,mp=/a,backup=1'})
    expect(plain(found.map(({name, remedy}) => [name, remedy]))).to.deep.equal([
      ['mp0', 'homelab proxmox lxc reboot 101'],
      ['unused0', 'homelab proxmox lxc disk attach 101 unused0 --mount /PATH'],
    ])
  })
})
