import {expect} from 'chai'
import {dataNeed, dataSize, loggedDataBytes} from '../../../../src/domain/backup/data-size.js'
import {GIB, MIB} from '../../../../src/domain/units.js'

const SPARSE = 'backup is sparse: 28.50 GiB (89%) total zero data'
const TRANSFERRED = 'transferred 32.00 GiB in 41 seconds (799.2 MiB/s)'

function section(vmid: number, lines: readonly string[]): string[] {
  const all = [`creating vzdump archive '/dump/${vmid}.zst'`, ...lines, `Finished Backup of VM ${vmid} (00:00:41)`]
  return all.map((line) => `INFO: ${line}`)
}

describe('the size of the data in a backup', () => {
  for (const [title, lines, bytes] of [
    ['the total of tar for a container', ['Total bytes written: 5201920 (5.0MiB, 146MiB/s)'], 5_201_920],
    ['the transferred bytes less the zeros for a VM', [SPARSE, TRANSFERRED], 3.5 * GIB],
    ['the whole disks for a VM without zeros', [TRANSFERRED], 32 * GIB],
    ['no size after a fast incremental backup', ['using fast incremental mode (dirty-bitmap)', TRANSFERRED], undefined],
    [
      'no size if a file name imitates the total',
      ['Total bytes written: 1', 'Total bytes written: 5201920'],
      undefined,
    ],
    ['no size from the sections of other guests', [], undefined],
  ] as const) {
    it(`a log gives ${title}`, () => {
      const log = [...section(100, [TRANSFERRED]), ...section(101, lines), ...section(102, [TRANSFERRED])]
      expect(loggedDataBytes(log, 'nas:backup/101.zst')).to.equal(bytes)
      expect(loggedDataBytes(log, 'nas:backup/103.zst')).to.equal(undefined)
    })
  }

  it('a logged size far below that of the archive is replaced by a guess', () => {
    expect(dataSize({volume: 'nas:backup/101.tar.zst', sizeBytes: 500}, 1)).to.include({bytes: 1000, isKnown: false})
  })

  it('a backup server lists the data of a container, but not that of a VM', () => {
    const listed = (kind: string) => dataSize({volume: `pbs:backup/${kind}/100/2026-01-02T03:04:05Z`, sizeBytes: 9})
    expect(listed('ct')).to.include({bytes: 9, isKnown: true})
    expect(listed('vm')).to.equal(undefined)
  })

  it('a compressed archive is known not to fit into less than its size, less the disks on other storages', () => {
    const size = dataSize({volume: 'nas:backup/101.vma.zst', sizeBytes: 500})!
    const disks = {type: 'qemu', storageType: 'zfspool', diskBytes: 2000, bytesPerStorage: [2000, 4]} as const
    expect(dataNeed(size, disks)).to.include({minBytes: 496, isKnown: false})
  })

  it('each volume of a container needs the tables and the journal of ext4, also in a guess', () => {
    const volumeBytes = [8 * GIB, 100 * GIB]
    const diskBytes = 108 * GIB
    const disks = {type: 'lxc', storageType: 'lvmthin', diskBytes, volumeBytes, bytesPerStorage: [diskBytes]} as const
    const bytes = (128 + 64 + 1600 + 512) * MIB
    for (const isKnown of [true, false]) {
      const size = {bytes: 0, archiveBytes: 0, isKnown}
      expect(dataNeed(size, disks)).to.include({bytes, minBytes: bytes})
      expect(dataNeed(size, {...disks, bytesPerStorage: [diskBytes, GIB]})).to.include({bytes, minBytes: bytes})
      expect(dataNeed(size, {...disks, storageType: 'zfspool'})).to.include({bytes: 0})
    }
  })

  it('a known size gets the overhead, and is a guess on ZFS, Btrfs or several storages', () => {
    const size = {bytes: 100, archiveBytes: 50, isKnown: true}
    const disks = {type: 'qemu', storageType: 'lvmthin', diskBytes: 1000, bytesPerStorage: [1000]} as const
    expect(dataNeed(size, disks)).to.include({bytes: 105, minBytes: 105, isKnown: true})
    for (const change of [{storageType: 'zfspool'}, {storageType: 'btrfs'}, {bytesPerStorage: [1000, 1000]}]) {
      expect(dataNeed(size, {...disks, ...change})).to.include({minBytes: 0, isKnown: false})
    }
  })
})
