import {expect} from 'chai'
import {storedMapping} from '../../../../src/autopilot/core/stored-mapping.js'

interface Disk {
  readonly sizeBytes: number
  readonly label?: string
}

interface StoredDisk {
  size: number
  name?: string
}

const DISK = storedMapping<Disk, StoredDisk>({sizeBytes: 'size', label: 'name'})
const GUEST = storedMapping<{boot?: Disk; others: readonly Disk[]}, {root?: StoredDisk; disks: StoredDisk[]}>({
  boot: ['root', DISK],
  others: ['disks', DISK],
})

describe('storedMapping', () => {
  it('a mapping renames nested fields in both directions, and keeps their order', () => {
    const guest = {others: [{label: 'data', sizeBytes: 2}], boot: {sizeBytes: 1}}
    const stored = GUEST.toStored(guest)

    expect(JSON.stringify(stored)).to.equal('{"disks":[{"name":"data","size":2}],"root":{"size":1}}')
    expect(GUEST.fromStored(stored)).to.deep.equal(guest)
  })

  it('a mapping does not compile unless every field has a stored name of its type', () => {
    // @ts-expect-error -- The optional field has no stored name.
    storedMapping<Disk, StoredDisk>({sizeBytes: 'size'})
    // @ts-expect-error -- The stored field has another type.
    storedMapping<Disk, StoredDisk>({sizeBytes: 'name', label: 'name'})
    // @ts-expect-error -- The nested object has no mapping.
    storedMapping<{boot: Disk}, {boot: Disk}>({boot: 'boot'})
  })
})
