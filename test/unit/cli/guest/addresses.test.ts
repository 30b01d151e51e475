import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {withAddresses} from '../../../../src/cli/guest/addresses.js'
import {failure} from '../../../../src/domain/failure.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {AddressService} from '../../../../src/services/guest/addresses.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'

describe('addresses in a list', () => {
  const reasons = [undefined, 'agent-not-configured', 'agent-not-answering', 'other', 'other', 'other'] as const
  const guests = reasons.map((_, vmid) => ({vmid, name: `g${vmid}`, type: 'qemu', status: 'running'}) as Guest)
  const noted = async (count: number, type: 'lxc' | 'qemu' = 'qemu') => {
    const notes: string[] = []
    const find = ({vmid}: Guest) =>
      reasons[vmid] === undefined
        ? okAsync({addresses: [{address: '192.0.2.1'}]})
        : errAsync(failure('conflict', 'it is busy', {details: {reason: reasons[vmid]}}))
    const found = await withAddresses(type, guests.slice(0, count), {
      note: (text: string) => notes.push(text),
      pve: new StubPve().with(AddressService, {find}),
      signal: new AbortController().signal,
    })
    expect(found.map(({ipAddresses}) => ipAddresses)).to.deep.equal([
      ['192.0.2.1'],
      ...guests.slice(1, count).map(() => undefined),
    ])
    return notes
  }

  it('a list explains missing addresses, and names at most three guests', async () => {
    const first = 'g1 (its guest agent is not enabled)'
    const three = `${first}, g2 (its guest agent does not respond), g3 (it is busy)`
    expect(await noted(1)).to.deep.equal([])
    expect(await noted(2)).to.deep.equal([`the addresses of 1 running VM are not known: ${first}`])
    expect(await noted(4, 'lxc')).to.deep.equal([`the addresses of 3 running containers are not known: ${three}`])
    expect(await noted(6)).to.deep.equal([`the addresses of 5 running VMs are not known: ${three} and 2 more`])
  })
})
