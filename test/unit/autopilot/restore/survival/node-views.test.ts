import {execFileSync} from 'node:child_process'
import os from 'node:os'
import {expect} from 'chai'
import {parseNodeView} from '../../../../../src/autopilot/restore/survival/node-views.js'
import {nodeCommand} from '../../../../../src/domain/shell/node-commands.js'

const MOUNTS = `/dev/mapper/pve-root / ext4 rw,relatime 0 0
nas.lan:/photos /mnt/photos nfs4 rw,vers=4.2,clientaddr=10.0.0.2,addr=10.0.0.5 0 0
tank/media /srv/media zfs rw,xattr 0 0
/dev/mapper/big--disks-films /mnt/films xfs rw 0 0
/dev/sdb1 /mnt/usb ext4 rw 0 0
1:2 /mnt/pool fuse.mergerfs rw 0 0`
const FSTAB = '//attic/music /mnt/music cifs'
const ARP = `IP address       HW type     Flags       HW address            Mask     Device
10.0.0.5         0x1         0x2         00:11:32:aa:bb:cc     *        vmbr0
10.0.0.6         0x1         0x0         00:00:00:00:00:00     *        vmbr0`

const viewOf = (path: string, realPath: string) => parseNodeView([MOUNTS, FSTAB, ARP, realPath].join('\0'), [path])

describe('what a node tells about its folders', () => {
  const ROWS = [
    ['a share', '/mnt/photos/2024', '/mnt/photos/2024', {servers: ['nas.lan', '10.0.0.5']}],
    ['a link to a share', '/srv/photos', '/mnt/photos', {servers: ['nas.lan', '10.0.0.5']}],
    ['a share that does not answer', '/mnt/photos/2024', '', {servers: ['nas.lan', '10.0.0.5']}],
    ['a share that is not mounted', '/mnt/music', '/mnt/music', {servers: ['attic']}],
    ['a dataset', '/srv/media/a', '/srv/media/a', {servers: [], pool: 'tank'}],
    ['a logical volume', '/mnt/films', '/mnt/films', {servers: [], pool: 'big-disks'}],
    ['a disk', '/mnt/usb', '/mnt/usb', {servers: []}],
    ['the system disk', '/mnt/plain', '/mnt/plain', {servers: [], isOnSystemDisk: true}],
    ['a union of unknown branches', '/mnt/pool/a', '/mnt/pool/a', undefined],
    ['a folder that is missing', '/mnt/gone', '', undefined],
  ] as const
  for (const [kind, path, realPath, expected] of ROWS) {
    it(`locates ${kind} by the mount table`, () => {
      expect(viewOf(path, realPath).folders.get(path)).to.deep.equal(expected)
    })
  }

  it('takes only the neighbours that have answered', () => {
    expect([...viewOf('/a', '').neighbours]).to.deep.equal([['10.0.0.5', '00:11:32:AA:BB:CC']])
  })

  it('reads the real output of its script', () => {
    const paths = [os.tmpdir(), '/no such folder']
    const [command = '', ...args] = nodeCommand('locateFolders', ...paths)
    const [mounts, , , ...realPaths] = execFileSync(command, args, {encoding: 'utf8'}).split('\0')
    expect(mounts).to.match(/^\S+ \/ /m)
    expect(realPaths.map((path) => path !== '')).to.deep.equal([true, false, false])
  })
})
