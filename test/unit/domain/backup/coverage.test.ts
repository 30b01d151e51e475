import {expect} from 'chai'
import type {Backup} from '../../../../src/domain/backup/backup.js'
import {diskControllers, excludedDisks, isUsable, nodeFolders} from '../../../../src/domain/backup/coverage.js'
import {guestVolumes} from '../../../../src/simulator/backup/guest-volumes.js'

const VM = {
  name: 'web',
  scsi0: 'local-lvm:vm-100-disk-0,size=32G',
  scsi1: 'local-lvm:vm-100-disk-1,backup=0,size=8G',
  virtio2: 'local-lvm:vm-100-disk-2,backup=no,size=8G',
  sata0: 'local-lvm:vm-100-disk-3,backup=1,size=8G',
  efidisk0: 'local-lvm:vm-100-disk-4,efitype=4m,size=4M',
  ide2: 'local:iso/debian.iso,media=cdrom',
  ide0: 'none,media=cdrom',
  unused0: 'local-lvm:vm-100-disk-9',
}
const CONTAINER = {
  hostname: 'dns',
  rootfs: 'local-lvm:vm-200-disk-0,size=4G',
  mp0: 'local-lvm:vm-200-disk-1,mp=/data,backup=1,size=4G',
  mp1: 'local-lvm:vm-200-disk-2,mp=/cache,size=4G',
  mp2: '/srv/media,mp=/media',
  mp3: 'local-lvm:vm-200-disk-3,mp=/tmp,backup=0,size=4G',
  unused0: 'local-lvm:vm-200-disk-9',
}

describe('disks excluded from backups', () => {
  it('a VM backup excludes disks with backup=0', () => {
    expect(excludedDisks('qemu', VM)).to.deep.equal([
      {key: 'scsi1', volume: 'local-lvm:vm-100-disk-1', reason: 'backup=0'},
      {key: 'virtio2', volume: 'local-lvm:vm-100-disk-2', reason: 'backup=0'},
    ])
  })

  it('a container backup excludes mount points without backup=1', () => {
    expect(excludedDisks('lxc', CONTAINER)).to.deep.equal([
      {key: 'mp1', volume: 'local-lvm:vm-200-disk-2', reason: 'not asked for'},
      {key: 'mp2', volume: '/srv/media', reason: 'bind mount'},
      {key: 'mp3', volume: 'local-lvm:vm-200-disk-3', reason: 'not asked for'},
    ])
  })

  it('a VM backup excludes shared folders, disks that only QEMU knows, and passed-through controllers', () => {
    const args = `-cpu host -fsdev local,id=a,path=/srv/share -drive file=/dev/sdb,if=none -drive if=pflash,file=/usr/x.fd -chardev socket,path=/tmp/a`
    expect(nodeFolders({args})).to.deep.equal(['/srv/share', '/dev/sdb'])
    const devices = {
      hostpci0: '01:00,pcie=1',
      hostpci1: '0000:02:00.0',
      hostpci2: 'mapping=hba',
      hostpci3: 'mapping=gpu',
    }
    const mappings = Object.entries({hba: '0000:03:00.0', gpu: '0000:04:00.0'}).map(([id, at]) => ({id, paths: [at]}))
    expect(diskControllers(devices, ['0000:01:00.0', '0000:03:00.0'], mappings)).to.deep.equal(['hostpci0', 'hostpci2'])
  })

  it('the predicted exclusions match those of a server', () => {
    for (const [type, config] of [
      ['qemu', VM],
      ['lxc', CONTAINER],
    ] as const) {
      const left = guestVolumes({type, config}).filter(({included}) => !included)
      expect(excludedDisks(type, config).map(({key}) => key)).to.have.members(left.map(({key}) => key))
    }
  })
})

describe('whether a guest is backed up', () => {
  it('coverage counts only restorable backups', () => {
    const backup: Backup = {
      volume: 'pbs:backup/vm/100/2026-01-02T03:04:05Z',
      time: '2026-01-02T03:04:05Z',
      format: 'pbs-vm',
      sizeBytes: 4096,
      protected: false,
      storage: 'pbs',
      node: 'pve1',
      shared: true,
    }
    expect(isUsable(backup)).to.equal(true)
    expect(isUsable({...backup, verified: true})).to.equal(true)
    expect(isUsable({...backup, verified: false})).to.equal(false)
    expect(isUsable({...backup, sizeBytes: 1})).to.equal(false)
    expect(isUsable({...backup, safetyCopy: true})).to.equal(false)
    expect(isUsable({...backup, sizeBytes: 1, format: 'vma.zst'})).to.equal(true)
  })
})
