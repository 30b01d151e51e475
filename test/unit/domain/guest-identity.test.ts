import {expect} from 'chai'

import {isSameGuest} from '../../../src/domain/guest/identity.js'

const nic = (end: string) => `virtio=BC:24:11:00:00:${end},bridge=vmbr0`

describe('isSameGuest', () => {
  for (const [title, a, b, expected] of [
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
