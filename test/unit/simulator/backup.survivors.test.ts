import {expect} from 'chai'
import {type ApiWorld, openApiWorld} from '../../helpers/proxmox/api-world.js'
import {VolumeStamps} from '../../helpers/proxmox/volume-stamps.js'

type Params = Readonly<Record<string, number | string>>

const vmid = 300
const NODE = '/nodes/pve'
const VM = `${NODE}/qemu/${vmid}`
const CT = `${NODE}/lxc/${vmid}`
const CONTENT = `${NODE}/storage/local-lvm/content`
const DATA = 'local-lvm:vm-300-disk-1'

describe('simulated volumes that no backup holds', () => {
  let api: ApiWorld
  let stamps: VolumeStamps
  let archive: string

  const succeed = async (method: string, path: string, params?: Params) => {
    expect(await api.task(method, path, params)).to.equal('OK')
  }

  const newestBackup = async (owner: number): Promise<string> =>
    (await api.call('GET', `${NODE}/storage/nas/content`, {content: 'backup', vmid: owner})).at(-1).volid
  const backUp = async () => {
    await succeed('POST', `${NODE}/vzdump`, {vmid, storage: 'nas'})
    archive = await newestBackup(vmid)
  }

  const breakRestores = (kind: 'fail' | 'kill') => {
    api.world.tasks.fault = ({type}) => (type.endsWith('restore') ? {kind, text: 'broken'} : undefined)
  }

  const remaining = () => Object.values(stamps.byVolume(vmid))

  beforeEach(() => {
    api = openApiWorld('home', {version: '9.2', user: 'automation@pve'})
    stamps = new VolumeStamps(api.world)
  })
  afterEach(() => api.close())

  describe('of a VM', () => {
    const restore = (params: Params = {}) => api.task('POST', `${NODE}/qemu`, {vmid, archive, ...params})

    beforeEach(async () => {
      await succeed('POST', `${NODE}/qemu`, {
        vmid,
        scsi0: 'local-lvm:1',
        scsi1: 'local-lvm:1,backup=0',
        scsi2: 'local-lvm:1',
        ide2: 'local-lvm:cloudinit',
      })
      stamps.write(vmid, {scsi0: 'system', scsi1: 'data', scsi2: 'logs', ide2: 'seed'})
      await backUp()
    })

    it('saves the stamps of included disks, and hides them from the API', async () => {
      expect(stamps.inBackups(vmid)).to.deep.equal([{scsi0: 'system', scsi2: 'logs'}])
      const answers = [
        await api.call('GET', CONTENT),
        await api.call('GET', `${NODE}/vzdump/extractconfig`, {volume: archive}),
      ]
      expect(JSON.stringify(answers)).to.not.include('logs')
    })

    it('detaches a left-out disk in place, and attaches it again despite protection', async () => {
      stamps.write(vmid, {scsi0: 'newer'})
      await restore({force: 1, protection: 1})
      expect(stamps.bySlot(vmid)).to.include({scsi0: 'system', unused0: 'data'})
      await api.call('PUT', `${VM}/config`, {scsi1: `${DATA},backup=0`})
      expect(stamps.bySlot(vmid)).to.include({scsi1: 'data'}).and.not.have.property('unused0')
    })

    it('erases the disks in saved slots even if the restore fails, but not detached ones', async () => {
      await api.call('PUT', `${VM}/config`, {delete: 'scsi2'})
      breakRestores('fail')
      await restore({force: 1})
      expect(remaining()).to.have.members(['data', 'logs'])
      expect(stamps.bySlot(vmid)).to.deep.equal({})
    })

    it('leaves a new VM outside its pool if the restore fails, without any setting if its storage is refused', async () => {
      const userid = 'ann@pve'
      const request = {archive, pool: 'tests'}
      await api.call('POST', '/pools', {poolid: 'tests'})
      await api.call('POST', '/access/users', {userid})
      for (const path of ['/pool/tests', '/storage/nas', `/vms/${vmid}`]) {
        await api.call('PUT', '/access/acl', {path, users: userid, roles: 'Administrator'})
      }

      expect(await api.task('POST', `${NODE}/qemu`, {...request, vmid: 301}, userid)).to.include('/storage/local-lvm')
      breakRestores('fail')
      await restore({...request, vmid: 302})

      const configs = [301, 302].map((id) => api.world.store.of('guests').get(id)?.config)
      expect(configs).to.deep.equal([{}, {memory: '128'}])
      expect(await api.call('GET', '/pools/tests')).to.deep.include({members: []})
    })

    it('reuses the name of a lost disk', async () => {
      stamps.loseGuest(vmid, [])
      await restore()
      await api.call('PUT', `${VM}/config`, {scsi1: `${DATA},backup=0`})
      expect(stamps.bySlot(vmid)).to.include({scsi1: 'logs', scsi2: 'logs'})
    })

    it('adopts survivors, so that deleting the VM erases them', async () => {
      stamps.loseGuest(vmid, ['scsi1'])
      await restore()
      expect(stamps.bySlot(vmid)).to.include({unused0: 'data'})
      await succeed('DELETE', VM)
      expect(remaining()).to.deep.equal([])
    })

    for (const kind of ['fail', 'kill'] as const) {
      it(`spares survivors when the VM of an unfinished restore is deleted: ${kind}`, async () => {
        stamps.loseGuest(vmid, ['scsi1'])
        breakRestores(kind)
        await restore()
        await succeed('DELETE', VM)
        expect(remaining()).to.include('data').and.not.include('system')
        expect(remaining()).to.have.length(kind === 'kill' ? 4 : 1)
      })
    }

    it('fails on a surviving cloud-init drive, but deletes one on another storage', async () => {
      stamps.loseGuest(vmid, ['ide2'])
      expect(await restore()).to.include('already exists')
      expect(remaining()).to.deep.equal(['seed'])
      expect(await restore({force: 1, storage: 'nas'})).to.equal('OK')
      expect(remaining()).to.not.include('seed')
    })

    it('rewinds left-out disks in a rollback, and detaches newer ones', async () => {
      await succeed('POST', `${VM}/snapshot`, {snapname: 'before'})
      await api.call('PUT', `${VM}/config`, {scsi3: 'local-lvm:1'})
      stamps.write(vmid, {scsi1: 'newer', scsi3: 'added'})
      await succeed('POST', `${VM}/snapshot/before/rollback`)
      expect(stamps.bySlot(vmid)).to.include({scsi1: 'data', unused0: 'added'})
    })
  })

  describe('of a container', () => {
    const rootfs = 'local-lvm:2'
    const mp0 = `${DATA},mp=/data`
    const restore = (params: Params = {}) =>
      api.task('POST', `${NODE}/lxc`, {vmid, ostemplate: archive, restore: 1, storage: 'local-lvm', ...params})

    beforeEach(async () => {
      const ostemplate = 'local:vztmpl/debian-12-standard_12.7-1_amd64.tar.zst'
      await succeed('POST', `${NODE}/lxc`, {vmid, ostemplate, rootfs, mp0: 'local-lvm:1,mp=/data'})
      stamps.write(vmid, {rootfs: 'system', mp0: 'data'})
      await backUp()
    })

    it('attaches a survivor only before protection is on', async () => {
      await api.call('PUT', `${CT}/config`, {protection: 1})
      await backUp()
      stamps.loseGuest(vmid, ['mp0'])
      await restore({rootfs, protection: 0})
      await api.call('PUT', `${CT}/config`, {mp0, protection: 1})
      expect(stamps.bySlot(vmid)).to.deep.equal({rootfs: 'system', mp0: 'data'})
      expect(await api.failure('PUT', `${CT}/config`, {mp0})).to.include('protection mode enabled')
    })

    it('makes an empty volume in a plain restore, which even a missing volume can replace', async () => {
      stamps.loseGuest(vmid, ['mp0'])
      await restore()
      await api.call('PUT', `${CT}/config`, {mp0: 'local-lvm:vm-300-disk-9,mp=/data'})
      expect(remaining()).to.have.length(3)
      await api.call('PUT', `${CT}/config`, {delete: 'unused0'})
      expect(remaining()).to.have.members(['system', 'data'])
    })

    it('keeps a passed survivor if the restore fails', async () => {
      stamps.loseGuest(vmid, ['mp0'])
      breakRestores('fail')
      await restore({rootfs, mp0})
      expect(remaining()).to.deep.equal(['data'])
    })

    it('merges archived files into a passed survivor', async () => {
      await api.call('PUT', `${CT}/config`, {mp0: `${mp0},backup=1`})
      await backUp()
      stamps.write(vmid, {mp0: 'newer'})
      stamps.loseGuest(vmid, ['mp0'])
      await restore({rootfs, mp0})
      expect(stamps.bySlot(vmid)).to.include({mp0: 'newer+data'})
    })

    it('erases even a detached volume in a failing restore in place', async () => {
      await api.call('PUT', `${CT}/config`, {delete: 'mp0'})
      breakRestores('fail')
      await restore({force: 1, rootfs})
      expect(remaining()).to.deep.equal([])
    })

    it('loses the container if its own volume is passed in place', async () => {
      expect(await restore({force: 1, rootfs, mp0})).to.include('does not exist')
      expect(remaining()).to.deep.equal([])
      expect(api.world.store.of('guests').has(vmid)).to.equal(false)
    })

    it('rewinds a left-out volume in a rollback', async () => {
      await succeed('POST', `${CT}/snapshot`, {snapname: 'before'})
      stamps.write(vmid, {mp0: 'newer'})
      await succeed('POST', `${CT}/snapshot/before/rollback`)
      expect(stamps.bySlot(vmid)).to.include({mp0: 'data'})
    })

    it('gives a survivor to a restored VM, but not to a created one', async () => {
      stamps.loseGuest(vmid, ['mp0'])
      await succeed('POST', `${NODE}/qemu`, {vmid})
      await succeed('DELETE', VM)
      await succeed('POST', `${NODE}/qemu`, {vmid, archive: await newestBackup(100)})
      expect(stamps.bySlot(vmid)).to.deep.equal({...stamps.bySlot(100), unused0: 'data'})
    })

    it('lists a survivor only as an image, but finds it by name while its storage is active', async () => {
      stamps.loseGuest(vmid, ['mp0'])
      expect(await api.call('GET', CONTENT, {vmid, content: 'images'})).to.have.length(1)
      expect(await api.call('GET', CONTENT, {vmid, content: 'rootdir'})).to.deep.equal([])
      await api.call('PUT', '/storage/local-lvm', {content: 'rootdir'})
      expect(await api.call('GET', CONTENT, {vmid})).to.deep.equal([])
      expect(await api.call('GET', `${CONTENT}/${DATA}`)).to.include({format: 'raw'})
      api.world.store.of('storages').update('local-lvm', {missingOn: ['pve']})
      expect(await api.failure('GET', `${CONTENT}/${DATA}`)).to.match(/^500 /)
    })

    for (const [privs, isVisible] of [
      ['Datastore.AllocateSpace,Datastore.Allocate', true],
      ['Datastore.Audit,VM.Config.Disk', true],
      ['Datastore.AllocateSpace,VM.Config.Disk', false],
      ['Datastore.Audit', false],
    ] as const) {
      it(`${isVisible ? 'shows' : 'hides'} a survivor with ${privs}`, async () => {
        const userid = 'ann@pve'
        stamps.loseGuest(vmid, ['mp0'])
        await api.call('POST', '/access/users', {userid})
        expect(await api.failure('GET', CONTENT, {vmid}, userid)).to.match(/^403 /)
        await api.call('POST', '/access/roles', {roleid: 'Few', privs})
        await api.call('PUT', '/access/acl', {path: '/', users: userid, roles: 'Few'})
        expect(await api.call('GET', CONTENT, {vmid}, userid)).to.have.length(isVisible ? 1 : 0)
        expect(await api.failure('GET', `${CONTENT}/${DATA}`, {}, userid)).to.match(isVisible ? /^no failure/ : /^403 /)
      })
    }
  })
})
