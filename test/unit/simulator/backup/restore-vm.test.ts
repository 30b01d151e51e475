import {expect} from 'chai'
import {type ApiWorld, openApiWorld} from '../../../helpers/proxmox/api-world.js'

type Params = Readonly<Record<string, number | string>>

const ROOT = 'root@pam'
const OLD_MAC = 'BC:24:11:00:00:01'
const SETTINGS = {onboot: 0, memory: 64, tags: 'drill'}

describe('restoring a simulated guest beside the original', () => {
  let api: ApiWorld
  afterEach(() => api.close())

  const config = (type: string, vmid: number): Promise<Record<string, string>> =>
    api.call('GET', `/nodes/pve1/${type}/${vmid}/config`)
  const backUp = async (vmid: number): Promise<string> => {
    expect(await api.task('POST', '/nodes/pve1/vzdump', {vmid, storage: 'local', compress: 'zstd'})).to.equal('OK')
    return (await api.call('GET', '/nodes/pve1/storage/local/content', {content: 'backup', vmid})).at(-1).volid
  }

  describe('a VM', () => {
    let archive: string
    const restore = async (vmid: number, params: Params = {}) => {
      const desired = {vmid, archive, storage: 'local', name: 'copy', ...SETTINGS, ...params}
      expect(await api.task('POST', '/nodes/pve1/qemu', desired)).to.equal('OK')
      return config('qemu', vmid)
    }

    beforeEach(async () => {
      api = openApiWorld('recorded', {user: ROOT})
      await api.task('POST', '/nodes/pve1/qemu', {
        vmid: 100,
        name: 'orig',
        memory: 128,
        onboot: 1,
        tags: 'prod',
        description: 'hello',
        scsi0: 'local:1,format=qcow2',
        net0: `virtio=${OLD_MAC},bridge=vmbr0`,
        net1: 'virtio=BC:24:11:00:00:02,bridge=vmbr0',
      })
      archive = await backUp(100)
    })

    for (const unique of [0, 1]) {
      it(`a restore keeps the requested settings and takes the rest from the backup: unique=${unique}`, async () => {
        const original = await config('qemu', 100)
        const copy = await restore(101, {unique, net0: 'virtio,bridge=vmbr0,link_down=1'})
        expect(copy).to.include({name: 'copy', memory: '64', onboot: 0, tags: 'drill', description: 'hello'})
        expect(copy['net0'])
          .to.match(/^virtio=BC:24:11:\w\w:\w\w:\w\w,bridge=vmbr0,link_down=1$/)
          .and.not.include(OLD_MAC)
        expect(copy['net1']).to.match(/^virtio=BC:24:11:\w\w:\w\w:\w\w,bridge=vmbr0$/)
        expect(copy['net1'] === original['net1']).to.equal(unique === 0)
        expect(copy['smbios1'] === original['smbios1']).to.equal(unique === 0)
        expect(copy['vmgenid']).to.be.a('string').and.not.equal(original['vmgenid'])
      })
    }

    it('keeps an address that is asked for, and removes nothing', async () => {
      const net0 = 'virtio=BC:24:11:AA:AA:AA,bridge=vmbr0'
      expect(await restore(101, {unique: 1, net0})).to.include({net0})
      expect(await api.failure('POST', '/nodes/pve1/qemu', {vmid: 102, archive, delete: 'net1'})).to.match(
        /^400 .*delete property is not defined in schema/,
      )
    })

    it('tells the configuration in the backup', async () => {
      const text = await api.call('GET', '/nodes/pve1/vzdump/extractconfig', {volume: archive})
      const original = await config('qemu', 100)
      const options = [
        'boot',
        'memory',
        'meta',
        'name',
        'net0',
        'net1',
        'onboot',
        'scsi0',
        'smbios1',
        'tags',
        'vmgenid',
      ]
      expect(text).to.equal(
        [
          '#hello',
          ...options.map((key) => `${key}: ${original[key]}`),
          '#qmdump#map:scsi0:drive-scsi0:local:qcow2:',
          '',
        ].join('\n'),
      )
      const refused = (volume: string, user?: string) =>
        api.failure('GET', '/nodes/pve1/vzdump/extractconfig', {volume}, user)
      expect(await refused('local:backup/none.vma.zst')).to.equal(
        "500 volume 'local:backup/none.vma.zst' does not exist",
      )
      expect(await refused('', 'root@pam!t1')).to.equal('500 Only root can pass arbitrary filesystem paths.')
    })
  })

  describe('a container', () => {
    let archive: string
    const desired = (vmid: number, params: Params = {}) => ({
      vmid,
      ostemplate: archive,
      restore: 1,
      storage: 'local',
      hostname: 'copyct',
      ...SETTINGS,
      ...params,
    })
    const restore = async (vmid: number, params: Params = {}) => {
      expect(await api.task('POST', '/nodes/pve1/lxc', desired(vmid, params))).to.equal('OK')
      return config('lxc', vmid)
    }

    beforeEach(async () => {
      api = openApiWorld('recorded', {user: ROOT})
      const ostemplate = 'local:vztmpl/alpine-3.19-busybox_20240101_amd64.tar.gz'
      const mounts = {rootfs: 'local:1', mp0: '/srv/data,mp=/mnt/data', mp1: 'local:1,mp=/mnt/vol,backup=1'}
      const nets = {net0: `name=eth0,bridge=vmbr0,hwaddr=${OLD_MAC}`, net1: 'name=eth1,bridge=vmbr0'}
      const created = await api.task('POST', '/nodes/pve1/lxc', {vmid: 200, ostemplate, onboot: 1, ...mounts, ...nets})
      expect(created).to.equal('OK')
      archive = await backUp(200)
    })

    it('keeps what the request says, and has its volumes as the backup had them', async () => {
      const copy = await restore(201, {net0: 'name=eth0,bridge=vmbr0,link_down=1'})
      expect(copy).to.include({hostname: 'copyct', ...SETTINGS, mp0: '/srv/data,mp=/mnt/data'})
      expect(copy['mp1']).to.match(/^local:201\/vm-201-disk-1\.raw,mp=\/mnt\/vol,backup=1,size=1G$/)
      expect(copy['net0'])
        .to.match(/^name=eth0,bridge=vmbr0,hwaddr=BC:24:11:\w\w:\w\w:\w\w,link_down=1,type=veth$/)
        .and.not.include(OLD_MAC)
      expect(copy['net1']).to.equal((await config('lxc', 200))['net1'])
    })

    it('a restore with rootfs has only that volume, which must hold all saved data', async () => {
      expect(await restore(201, {rootfs: 'local:2'})).to.not.have.any.keys('mp0', 'mp1')
      const ofVolume = api.world.store.of('volumes').get('pve1/local:200/vm-200-disk-1.raw')!
      api.world.store.of('volumes').update('pve1/local:200/vm-200-disk-1.raw', {used: ofVolume.size})
      archive = await backUp(200)
      expect(await api.task('POST', '/nodes/pve1/lxc', desired(202, {rootfs: 'local:1'}))).to.match(
        /^unable to restore CT 202 - command '.*tar xpf .*' failed: exit code 2$/,
      )
      expect(api.log()).to.include('tar: Cannot write: No space left on device')
      expect(api.world.store.of('guests').has(202)).to.equal(false)
      await restore(202, {rootfs: 'local:2'})
    })

    it('only root can restore bind mounts', async () => {
      expect(await api.task('POST', '/nodes/pve1/lxc', desired(201), 'root@pam!t1')).to.equal(
        "unable to restore CT 201 - restoring 'mp0' to bind mount is only possible for root",
      )
      expect(await api.task('POST', '/nodes/pve1/lxc', desired(201, {rootfs: 'local:2'}), 'root@pam!t1')).to.equal('OK')
    })

    it('a unique restore keeps the old network, whatever the request sets for its interfaces', async () => {
      const copy = await restore(201, {
        unique: 1,
        net0: 'name=eth0,bridge=vmbr0,link_down=1',
        net2: 'name=eth2,bridge=vmbr0,link_down=1',
      })
      expect(copy['net0'])
        .to.match(/^name=eth0,bridge=vmbr0,hwaddr=BC:24:11:\w\w:\w\w:\w\w,type=veth$/)
        .and.not.include(OLD_MAC)
      expect(copy['net1']).to.not.equal((await config('lxc', 200))['net1'])
      expect(copy['net2']).to.include('link_down=1')
    })
  })
})
