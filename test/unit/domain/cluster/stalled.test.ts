import {expect} from 'chai'
import {mayHang} from '../../../../src/domain/cluster/stalled.js'

describe('mayHang', () => {
  for (const [type, shared, options, expected] of [
    ['pbs', true, {}, false],
    ['lvmthin', false, {}, false],
    ['dir', false, {path: '/var/lib/vz'}, false],
    ['dir', false, {path: '/mntx', is_mountpoint: 'no'}, false],
    ['dir', false, {path: '/mnt'}, true],
    ['dir', false, {path: '/mnt/nas'}, true],
    ['dir', false, {path: '/srv/nas', is_mountpoint: 1}, true],
    ['dir', false, {path: '/srv/nas/pve', is_mountpoint: '/srv/nas'}, true],
    ['dir', true, {path: '/srv/nas'}, true],
    ['nfs', true, {}, true],
    ['unknown-plugin', false, {}, true],
  ] as const) {
    it(`a ${shared ? 'shared' : 'local'} ${type} with ${JSON.stringify(options)} ${expected ? 'may hang' : 'is safe'}`, () => {
      expect(mayHang({storage: 'store', type, shared, options, content: [], enabled: true})).to.equal(expected)
    })
  }
})
