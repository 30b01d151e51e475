import {expect} from 'chai'
import {explains, fullPoolFinding, fullPools, zfsErrorFindings} from '../../../../src/domain/doctor/zfs-rules.js'
import {Advice} from '../../../../src/domain/text/advice.js'
import {GIB} from '../../../../src/domain/units.js'

const onNode = (line: string) => new Advice([line])
const TANK = {name: 'tank', node: 'pve1', health: 'ONLINE'}

describe('doctor: ZFS pools', () => {
  it('any error count of a disk is a warning, unless a worse finding covers it', () => {
    const codes = (counts: object, pool = {}) => {
      const devices = [{name: 'sda', read: 0, write: 0, checksum: 0, ...counts}]
      return zfsErrorFindings({...TANK, devices, ...pool}, onNode).map(({code, severity}) => `${severity} ${code}`)
    }

    expect(codes({})).to.deep.equal([])
    for (const kind of ['read', 'write', 'checksum']) {
      expect(codes({[kind]: 1})).to.deep.equal(['warning pool-device-errors'])
    }

    expect(codes({read: 1}, {health: 'DEGRADED'})).to.deep.equal([])
    expect(codes({read: 1}, {health: 'DEGRADED', dataErrors: '6 data errors'})).to.deep.equal([
      'problem pool-data-errors',
    ])
  })

  for (const [title, device, expected] of [
    ['a dead cache disk in an online pool is reported once', {state: 'FAULTED', write: 9}, ['sda is FAULTED']],
    ['a missing spare is reported', {state: 'UNAVAIL'}, ['sda is UNAVAIL']],
    ['an idle spare is healthy', {state: 'AVAIL'}, []],
    [
      'a fraction stands for thousands of errors',
      {read: 2.71},
      ['sda: at least 2710 read, 0 write, 0 checksum errors'],
    ],
  ] as const) {
    it(title, () => {
      const devices = [{name: 'sda', read: 0, write: 0, checksum: 0, ...device}]
      expect(zfsErrorFindings({...TANK, devices}, onNode).map(({evidence}) => evidence)).to.deep.equal(expected)
    })
  }

  it("ZFS's reserve does not count as free space", () => {
    const judge = (sizeBytes: number, allocatedBytes: number) =>
      fullPools([{...TANK, sizeBytes, allocatedBytes}], []).map((pool) => fullPoolFinding(pool, onNode))[0]
    // The figures of a real pool that had no space left.
    expect(judge(671_088_640, 537_698_304)).to.include({code: 'pool-full', message: '100% full'})
    expect(judge(320 * GIB, 280 * GIB)).to.include({code: 'pool-nearly-full', evidence: 'at most 30 GiB free'})
    expect(judge(320 * GIB, 278 * GIB)).to.equal(undefined)
    expect(judge(32_000 * GIB, 28_000 * GIB)).to.equal(undefined)
  })

  it('a warning about a pool does not hide a storage without free space', () => {
    const pool = {...TANK, usedFraction: 0.91, freeBytes: 90, storages: ['vms']}
    const storage = {storage: 'vms', node: 'pve1', available: true, shared: false, content: [], totalBytes: 100}
    expect(explains(pool, {...storage, usedBytes: 91})).to.equal(true)
    expect(explains(pool, {...storage, usedBytes: 100})).to.equal(false)
  })
})
