import fs from 'node:fs'
import {expect} from 'chai'
import sinon from 'sinon'
import {
  isOnGuestVolume,
  mountedDisks,
  pathInShare,
  shareOf,
  shareToMount,
  unmounted,
} from '../../../../src/autopilot/core/backup-folder.js'

const FSTAB = String.raw`
# <file system> <mount point> <type> <options> <dump> <pass>
UUID=1b2c / ext4 errors=remount-ro 0 1
UUID=3d4e none swap sw 0 0
UUID=5f60	/mnt/backup\040disk	ext4	defaults,nofail	0	2
/dev/sdc1 /mnt/usb ext4 noauto 0 0`
const MOUNTS = '/dev/sda1 / ext4 rw 0 0\n/dev/sdc1 /mnt/usb ext4 rw 0 0\n'

describe('disks in /etc/fstab', () => {
  for (const [folder, expected] of [
    ['/mnt/backup disk/homelab', '/mnt/backup disk'],
    ['/mnt/backup disk', '/mnt/backup disk'],
    ['/mnt/backup disks/homelab', undefined],
    ['/mnt/usb/homelab', undefined],
    ['/srv/backups', undefined],
  ] as const) {
    it(`${folder}: ${expected ?? 'nothing'} is missing`, () => {
      expect(unmounted(folder, FSTAB, MOUNTS)).to.equal(expected)
    })
  }

  it('no disk is missing if there is no fstab', () => {
    expect(unmounted('/srv/backups', '', '')).to.equal(undefined)
  })
})

it('disks and shares are distinguished from virtual file systems', () => {
  const joined = 'joined /srv/films fuse.mergerfs rw 0 0\nlxcfs /var/lib/lxcfs fuse.lxcfs rw 0 0\n'
  const kernel = 'proc /proc proc rw 0 0\ntmpfs /run tmpfs rw 0 0\noverlay /var/lib/docker/a overlay rw 0 0\n'
  const shares = String.raw`nas:/films /srv/my\040films nfs4 rw 0 0`
  expect(mountedDisks(`${kernel}${joined}${MOUNTS}tank /tank zfs rw 0 0\n${shares}`)).to.deep.equal([
    ...['/srv/films', '/', '/mnt/usb', '/tank', '/srv/my films'],
  ])
})

describe('the mount that holds a folder', () => {
  const AUTOMOUNT = 'systemd-1 /mnt/nas autofs rw 0 0\n'
  afterEach(() => sinon.restore())

  function withTables(mounts: string, fstab = '', mountinfo = ''): void {
    const read = sinon.stub(fs, 'readFileSync').callThrough()
    read.withArgs('/proc/self/mounts').returns(MOUNTS + mounts)
    read.withArgs('/etc/fstab').returns(fstab)
    read.withArgs('/proc/self/mountinfo').returns(mountinfo)
  }

  it('an automounted share is a share', () => {
    withTables(`${AUTOMOUNT}nas.lan:/backups /mnt/nas nfs4 rw 0 0`)
    expect(pathInShare('/mnt/nas/homelab')).to.equal('nas.lan:/backups/homelab')
  })

  it('an idle automount is the share or disk that /etc/fstab lists', () => {
    const fstab = '//nas/backups\t/mnt/nas/  cifs x-systemd.automount\n/dev/sdd1 /mnt/disk ext4 x-systemd.automount'
    withTables(`${AUTOMOUNT}systemd-1 /mnt/disk autofs rw 0 0`, fstab)
    expect([shareOf('/mnt/nas/homelab'), shareOf('/mnt/disk/homelab')]).to.deep.equal(['//nas/backups', undefined])
  })

  it('the share to mount comes from /etc/fstab while it is not mounted', () => {
    withTables('', 'nas:/backups /mnt/nas nfs noauto')
    expect(shareToMount('/mnt/nas/homelab')).to.include({source: 'nas:/backups', point: '/mnt/nas'})
  })

  for (const source of ['//nas/data', '//nas/data/backups']) {
    it(`the share to mount includes the mounted subfolder of ${source} once`, () => {
      withTables(`${source} /mnt/nas cifs rw 0 0`, '', `90 62 0:39 /backups /mnt/nas rw - cifs ${source} rw`)
      expect(shareToMount('/mnt/nas/homelab')?.source).to.equal('//nas/data/backups')
    })
  }

  it('a disk that is mounted over a share is no share', () => {
    withTables('nas:/backups /mnt/nas nfs4 rw 0 0\n/dev/sdd1 /mnt/nas ext4 rw 0 0', 'nas:/backups /mnt/nas nfs rw')
    expect(shareOf('/mnt/nas/homelab')).to.equal(undefined)
  })

  it('a bind mount is no volume of a container, also if the table lists the root disk after it', () => {
    const mounts = '/dev/sdb1 /mnt/usb ext4 rw\nrpool/subvol-100-disk-0 / zfs rw'
    expect(isOnGuestVolume('/mnt/usb/backups', mounts)).to.equal(false)
  })

  it('a mount point may contain a no-break space, which is also the last byte of "à"', () => {
    expect(mountedDisks('/dev/sdb1 /mnt/a\u00A0b ext4 rw 0 0')).to.deep.equal(['/mnt/a\u00A0b'])
  })
})
