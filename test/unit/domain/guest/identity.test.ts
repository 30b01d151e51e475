import {expect} from 'chai'
import {isBackupOf, isSameGuest} from '../../../../src/domain/guest/identity.js'

const nic = (end: string) => `virtio=BC:24:11:00:00:${end},bridge=vmbr0`

describe('isSameGuest', () => {
  for (const [title, a, b, expected] of [
    ['is its uid first', {meta: 'uid=a', smbios1: 'uuid=a'}, {meta: 'rtime=1,uid=a', smbios1: 'uuid=b'}, true],
    ['differs with the uid', {meta: 'uid=a', smbios1: 'uuid=a'}, {meta: 'uid=b', smbios1: 'uuid=a'}, false],
    ['is its UUID if only one has a uid', {meta: 'uid=a', smbios1: 'uuid=a'}, {smbios1: 'uuid=a'}, true],
    ['is its UUID, whatever its name', {smbios1: 'uuid=ab', name: 'a'}, {smbios1: 'uuid=AB', name: 'b'}, true],
    ['differs with the UUID', {smbios1: 'uuid=a', net0: nic('01')}, {smbios1: 'uuid=b', net0: nic('01')}, false],
    ['is one of its MAC addresses without a UUID', {net0: nic('0A'), net1: nic('02')}, {net3: nic('0a')}, true],
    ['differs with the MAC address', {name: 'a', net0: nic('01')}, {name: 'a', net0: nic('02')}, false],
    ['is unproven if only one configuration has a UUID', {name: 'a', smbios1: 'uuid=a'}, {name: 'a'}, false],
    ['is its name if there is nothing else', {name: 'a'}, {name: 'a'}, true],
    ['is unproven for empty configurations', {}, {}, false],
  ] as const) {
    it(`the identity of a guest ${title}`, () => expect(isSameGuest('qemu', a, b)).to.equal(expected))
  }
})

describe('isBackupOf', () => {
  it('a backup from before the creation of a guest is its own only with the same uid', () => {
    const config = {meta: 'ctime=1800000000,uid=a', smbios1: 'uuid=a'}
    const isOwn = (saved: object) => isBackupOf('qemu', config, {smbios1: 'uuid=a', ...saved}, '2026-01-31T00:00:00Z')
    expect([isOwn({}), isOwn({meta: 'uid=a'})]).to.deep.equal([false, true])
  })
})
