import {expect} from 'chai'
import {startBackupScheduler} from '../../../src/simulator/backup/scheduler.js'
import type {FaultGround} from '../../../src/simulator/faults/cluster-faults.js'
import {Faults} from '../../../src/simulator/faults/faults.js'
import {type ApiWorld, openApiWorld} from '../../helpers/proxmox/api-world.js'

const NODE = '/nodes/pve3'
const EXTRACT = `${NODE}/vzdump/extractconfig`
const KEEP_ALL = {'prune-backups': 'keep-all=1'}

describe('simulated backups that go wrong', () => {
  let api: ApiWorld
  let faults: Faults

  beforeEach(() => {
    api = openApiWorld('demo-backups', {version: '9.2', user: 'root@pam'})
    faults = new Faults({world: api.world} as FaultGround)
  })

  afterEach(() => api.close())

  const backUp = (storage: string, options = {}) =>
    api.task('POST', `${NODE}/vzdump`, {vmid: 202, storage, compress: 'zstd', ...options})
  const list = (storage: string, vmid = 202) =>
    api.call('GET', `${NODE}/storage/${storage}/content`, {content: 'backup', vmid})
  const newest = async (storage: string, vmid = 202) => (await list(storage, vmid)).at(-1)
  const restore = (ostemplate: string) =>
    api.task('POST', `${NODE}/lxc`, {vmid: 202, ostemplate, restore: 1, force: 1, storage: 'local-lvm'})

  it('does not back up the guests of a nested pool', async () => {
    const {store} = api.world
    store.of('backupJobs').delete('nightly')
    store.of('pools').put('home', {poolid: 'home', vms: [100], storages: []})
    store.of('pools').put('home/apps', {poolid: 'home/apps', vms: [200], storages: []})
    store.of('backupJobs').put('home', {id: 'home', pool: 'home', schedule: '02:00', storage: 'nas'})
    const uncovered = (await api.call('GET', '/cluster/backup-info/not-backed-up')) as {vmid: number}[]
    expect(uncovered.map(({vmid}) => vmid))
      .to.include(200)
      .and.not.include(100)
  })

  it('starts a task only on nodes with guests of the pool', async () => {
    api.close()
    api = openApiWorld('demo', {user: 'root@pam', time: 'stepped'})
    for (const pool of ['lab', 'gone']) {
      api.world.store.of('backupJobs').put(pool, {id: pool, pool, schedule: '*:*', storage: 'nas'})
    }

    startBackupScheduler(api.world)
    await api.world.clock.advance(60)
    const tasks = [...api.world.store.of('tasks').values()]
    expect(tasks.map(({node, id}) => `${node} ${id}`)).to.deep.equal(['pve2 103'])
    expect(api.world.tasks.log(tasks[0]!.upid)![0]).to.match(/: vzdump --pool lab --storage nas --quiet 1$/)
    expect(await api.failure('GET', '/cluster/backup-info/not-backed-up')).to.equal("500 pool 'gone' does not exist")
  })

  it("limits a job's list to its node, and shows missing guests", async () => {
    await api.call('PUT', '/cluster/backup/nightly', {node: 'pve1', vmid: '202,999'})
    const {children} = await api.call('GET', '/cluster/backup/nightly/included_volumes')
    expect(children).to.deep.equal([{id: 999, type: 'unknown', leaf: 1}])
  })

  it('shows backups to an auditor only in the preview of pruning', async () => {
    const read = (path: string, params = {}) => api.call('GET', path, params, 'auditor@pve')
    expect(await read(`${NODE}/storage/nas/content`)).to.deep.equal([])
    const [backup] = await read(`${NODE}/storage/nas/prunebackups`, KEEP_ALL)
    expect(backup).to.have.keys('volid', 'vmid', 'type', 'ctime', 'mark')
    expect(await api.failure('GET', EXTRACT, {volume: backup.volid}, 'auditor@pve')).to.match(/^403/)
    for (const kind of ['targets', 'matchers', 'endpoints/sendmail']) {
      expect(await read(`/cluster/notifications/${kind}`)).to.have.length(1)
    }
  })

  it('exceeds the retention only with protected backups, up to their own limit', async () => {
    await api.call('PUT', '/storage/nas', {'prune-backups': 'keep-last=2', 'max-protected-backups': 1})
    expect(await backUp('nas', {remove: 0})).to.equal('job errors')
    expect(await backUp('nas', {remove: 0, protected: 1})).to.equal('OK')
    expect(await backUp('nas', {remove: 0, protected: 1})).to.equal('job errors')
    expect(await list('nas')).to.have.length(8)
  })

  it('purges a guest from exclusions, and keeps its backups', async () => {
    await api.call('PUT', '/cluster/backup/nightly', {all: 1, exclude: '201,202'})
    await api.task('DELETE', `${NODE}/lxc/202`, {purge: 1})
    expect(await api.call('GET', '/cluster/backup/nightly')).to.include({exclude: '201'})
    expect(await list('nas')).to.have.length(7)
  })

  it('names a full storage only in an INFO line', async () => {
    await faults.add({kind: 'storage-full', storage: 'nas'})
    expect(await backUp('nas')).to.equal('job errors')
    expect(api.log().join('\n')).to.match(/\.zst'\nINFO: zstd: .*No space left on device \nERROR: .*exit code 70\n/)
  })

  it('leaves the lock of a killed backup', async () => {
    await faults.add({kind: 'task-kill', type: 'vzdump'})
    expect(await backUp('nas')).to.equal('unexpected status')
    await backUp('nas')
    expect(api.log()).to.include('ERROR: Backup of VM 202 failed - CT is locked (backup)')
  })

  it('logs one line for an offline storage', async () => {
    await faults.add({kind: 'storage-offline', storage: 'nas'})
    await backUp('nas')
    expect(api.log()).to.deep.equal(["TASK ERROR: could not activate storage 'nas': storage 'nas' is not online"])
    expect(await api.failure('GET', `${NODE}/storage/nas/prunebackups`, KEEP_ALL)).to.match(/^500/)
    await faults.clear()
    expect(await backUp('nas')).to.equal('OK')
  })

  it('writes to the root disk while a disk is not mounted, unless is_mountpoint is set', async () => {
    const status = () => api.call('GET', `${NODE}/storage/usb/status`)
    await api.call('POST', '/storage', {storage: 'usb', type: 'dir', path: '/mnt/usb', content: 'backup'})
    api.world.store.of('storages').update('usb', {totalBytes: 2e12, filesystem: undefined})
    await backUp('usb', {'notes-template': 'on the disk'})
    const before = await list('usb')
    await faults.add({kind: 'storage-unmounted', storage: 'usb'})
    expect(await list('usb')).to.deep.equal([])
    expect(await backUp('usb')).to.equal('OK')
    expect(await status()).to.include({active: 1, total: api.world.node('pve3').rootfsTotalBytes})

    await api.call('PUT', '/storage/usb', {is_mountpoint: 'yes'})
    expect(await status()).to.include({active: 0, total: 0})
    expect(await backUp('usb')).to.contain("is not mounted: '/mnt/usb'")
    await faults.clear()
    expect(await status()).to.include({active: 1, total: 2e12})
    expect(await list('usb')).to.deep.equal(before)
  })

  for (const [damage, compress, message] of [
    ['truncated', 'zstd', 'premature end'],
    ['bit-flip', 'zstd', "Restored data doesn't match checksum"],
    ['bit-flip', 'gzip', 'crc error'],
  ] as const) {
    it(`loses the container that a damaged archive replaces: ${damage}, ${compress}`, async () => {
      await backUp('nas', {compress})
      await faults.add({kind: 'backup-damage', vmid: 202, damage})
      const {volid} = await newest('nas')
      expect(await api.call('GET', EXTRACT, {volume: volid})).to.contain('hostname: playground')
      expect(await restore(volid)).to.match(/exit code 2$/)
      expect(api.log().join('\n')).to.contain(message)
      expect(api.world.store.of('guests').has(202)).to.equal(false)
      expect(await api.call('GET', `${NODE}/storage/local-lvm/content`, {vmid: 202})).to.deep.equal([])
    })
  }

  it('restores a flipped bit without compression, but no empty file', async () => {
    await backUp('nas', {compress: '0'})
    const {volid} = await newest('nas')
    await faults.add({kind: 'backup-damage', vmid: 202, damage: 'bit-flip'})
    expect(await restore(volid)).to.equal('OK')
    await faults.add({kind: 'backup-damage', vmid: 202, damage: 'empty'})
    expect(await restore(volid)).to.contain('archive contains no configuration file')
  })

  it('does not restore a damaged VM', async () => {
    await faults.add({kind: 'backup-damage', vmid: 102})
    const {volid} = await newest('nas', 102)
    expect(await api.task('POST', `${NODE}/qemu`, {vmid: 140, archive: volid})).to.contain('failed: exit code')
  })

  describe('on a backup server', () => {
    const server = {type: 'pbs', server: '192.0.2.8', datastore: 'main', username: 'pve@pbs'}

    beforeEach(async () => {
      await api.call('POST', '/storage', {...server, storage: 'pbs', password: 'secret', 'encryption-key': 'autogen'})
      await backUp('pbs')
    })

    it('counts notes and verification in the size', async () => {
      const {size, volid} = await newest('pbs')
      await api.call('PUT', `${NODE}/storage/pbs/content/${volid}`, {notes: 'a\nb'})
      await faults.add({kind: 'backup-verify', storage: 'pbs'})
      expect(await newest('pbs')).to.include({notes: 'a', size: size + 3 + 72})
    })

    it('notices a lost chunk only at the next verification', async () => {
      api.world.store.of('storages').update('pbs', {verifyNew: true})
      await backUp('pbs')
      await faults.add({kind: 'backup-damage', vmid: 202, storage: 'pbs'})
      expect((await newest('pbs')).verification.state).to.equal('ok')
      await faults.add({kind: 'backup-verify', storage: 'pbs'})
      expect((await newest('pbs')).verification.state).to.equal('failed')
      await faults.add({kind: 'backup-damage', vmid: 202, storage: 'pbs', damage: 'empty'})
      expect(await newest('pbs'))
        .to.include({size: 1})
        .and.not.have.property('verification')
    })

    it('passes a lost chunk on to new snapshots until a verification has failed', async () => {
      await faults.add({kind: 'backup-damage', vmid: 202, storage: 'pbs'})
      await backUp('pbs')
      await faults.add({kind: 'backup-verify', storage: 'pbs'})
      const inherited = await newest('pbs')
      expect(inherited.verification.state).to.equal('failed')
      await backUp('pbs')
      expect(await restore(inherited.volid)).to.equal('OK')
    })

    it('needs the key of a snapshot', async () => {
      const {encrypted, volid} = await newest('pbs')
      expect(await api.call('GET', '/storage/pbs')).to.include({'encryption-key': encrypted})
      expect(await restore(volid)).to.equal('OK')
      await api.call('PUT', '/storage/pbs', {'encryption-key': 'autogen'})
      expect(await restore(volid)).to.contain('wrong key')
      await api.call('PUT', '/storage/pbs', {delete: 'encryption-key'})
      expect(await api.failure('GET', EXTRACT, {volume: volid})).to.contain('missing key')
    })

    it('needs a password', async () => {
      expect(await api.failure('POST', '/storage', {...server, storage: 'other'})).to.contain('401 Unauthorized')
      await api.call('PUT', '/storage/pbs', {delete: 'password'})
      expect(await backUp('pbs')).to.contain('error fetching datastores')
      await api.call('PUT', '/storage/pbs', {password: 'secret'})
      expect(await backUp('pbs')).to.equal('OK')
    })
  })
})
