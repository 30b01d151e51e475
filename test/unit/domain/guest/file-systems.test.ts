import {expect} from 'chai'
import {writableFileSystems} from '../../../../src/domain/guest/file-systems.js'

const ROOT = {name: 'sda1', mountpoint: '/', type: 'ext4', usedBytes: 25, totalBytes: 100, disks: []}

describe('writableFileSystems', () => {
  it('lists a device with bind mounts once, under its shortest mount point', () => {
    const mounts = ['/var/lib/docker', '/mnt/data', '/var/log/journal'].map((mountpoint) => ({...ROOT, mountpoint}))

    expect(writableFileSystems(mounts)).to.deep.equal([
      {mountpoint: '/mnt/data', usedBytes: 25, totalBytes: 100, usedShare: 0.25},
    ])
  })

  for (const skipped of [{type: 'erofs'}, {type: 'CDFS'}, {type: 'tmpfs'}, {name: 'zram2'}, {totalBytes: 0}]) {
    it(`skips a file system with ${JSON.stringify(skipped)}`, () => {
      const found = writableFileSystems([ROOT, {...ROOT, name: 'sdb', mountpoint: '/other', ...skipped}])

      expect(found.map(({mountpoint}) => mountpoint)).to.deep.equal(['/'])
    })
  }
})
