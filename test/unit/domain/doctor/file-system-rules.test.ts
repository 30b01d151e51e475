import {expect} from 'chai'
import {readDisk} from '../../../../src/domain/device/disks.js'
import {fullFileSystems} from '../../../../src/domain/doctor/file-system-rules.js'
import {GIB} from '../../../../src/domain/units.js'

const guest = {vmid: 200, type: 'lxc', node: 'pve1', status: 'running', template: false, tags: []} as const
const fileSystems = [{mountpoint: '/', totalBytes: 20 * GIB, usedBytes: 19 * GIB, usedShare: 0.95}]

describe('doctor: full containers on ZFS', () => {
  for (const [title, size, expected] of [
    ['a container that fills its quota gets a warning', '20G', ['1 GiB of 20 GiB free']],
    ['a container is not blamed for its full pool', '32G', []],
    ['a container without a quota is not told to grow', '0T', []],
  ] as const) {
    it(title, () => {
      const disk = readDisk('lxc', 'rootfs', `tank:subvol-200-disk-0,size=${size}`)
      const found = fullFileSystems({guest, fileSystems, disk}, [guest], [])
      expect(found.map(({evidence}) => evidence)).to.deep.equal(expected)
    })
  }
})
