import {expect} from 'chai'
import {mountedDisks, unmounted} from '../../../../src/autopilot/core/backup-folder.js'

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
