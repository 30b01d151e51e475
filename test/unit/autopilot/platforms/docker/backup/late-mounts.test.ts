import {expect} from 'chai'
import {isOtherFolder} from '../../../../../../src/autopilot/platforms/docker/backup/late-mounts.js'

const HOST = [
  '20 1 8:1 / / rw - ext4 /dev/sda1 rw',
  String.raw`30 20 0:40 / /mnt/my\040nas rw shared:5 - autofs systemd-1 rw`,
  String.raw`31 30 0:51 / /mnt/my\040nas rw shared:6 - nfs4 nas:/export rw`,
].join('\n')

describe('the folder that a container sees on a share', () => {
  for (const [name, line, differs] of [
    ['the folder below the mount point', String.raw`8:1 /mnt/my\040nas/photos /data rw - ext4 /dev/sda1`, true],
    ['another share', '0:50 /photos /data rw - nfs4 old:/export', true],
    ['a folder that was renamed', '0:51 /photos.old /data rw - nfs4 nas:/export', true],
    ['the same share before a remount', '0:50 /photos /data rw - nfs4 nas:/export', false],
    ['the same share with the subfolder in its source', '0:50 / /data rw - nfs4 nas:/export/photos', false],
    ['a deleted folder that a restore has put back', '0:51 /photos//deleted /data rw - nfs4 nas:/export', false],
    ['a mount that its table lacks', '0:60 / / rw - overlay overlay', false],
  ] as const) {
    it(`${name} is ${differs ? 'a' : 'no'} problem`, () => {
      const inContainer = {path: '/data', table: `90 80 ${line} rw`}
      expect(isOtherFolder({path: '/mnt/my nas/photos', table: HOST}, inContainer)).to.equal(differs)
    })
  }
})
