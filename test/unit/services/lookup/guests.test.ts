import {expect} from 'chai'
import type {Guest} from '../../../../src/domain/guest.js'
import {resolveGuest} from '../../../../src/services/lookup/guests.js'
import {plain} from '../../../helpers/cli/plain.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const guest = (vmid: number, name: string, type: Guest['type'], node = 'pve1'): Guest => ({
  vmid,
  name,
  type,
  node,
  status: 'running',
  template: false,
  tags: [],
})
const guests = [
  guest(100, 'web', 'qemu'),
  guest(200, 'dns', 'lxc'),
  guest(101, 'twin', 'qemu'),
  guest(201, 'twin', 'lxc', 'pve2'),
]

describe('finding guests of both kinds', () => {
  it('finds a VM or a container by name or VMID', () => {
    expect(expectOk(resolveGuest(guests, undefined, 'web')).vmid).to.equal(100)
    expect(expectOk(resolveGuest(guests, undefined, 'dns')).vmid).to.equal(200)
    expect(expectOk(resolveGuest(guests, undefined, '201')).vmid).to.equal(201)
  })

  it('a name shared by a VM and a container is ambiguous without a type', () => {
    const failed = expectErr(resolveGuest(guests, undefined, 'twin'))
    expect(failed.kind).to.equal('ambiguous-name')
    expect(failed.message).to.equal('2 guests are called "twin"')
    expect(plain(failed.hint)).to.contain('VM 101 (on pve1), container 201 (on pve2)')
    expect(expectOk(resolveGuest(guests, 'lxc', 'twin')).vmid).to.equal(201)
  })

  it('names the right command for a guest of the other type', () => {
    const container = expectErr(resolveGuest(guests, 'qemu', '200'))
    expect(container.message).to.equal('"200" is a container, not a VM')
    expect(plain(container.hint)).to.equal('See: homelab proxmox lxc show 200')
    expect(plain(expectErr(resolveGuest(guests, 'lxc', 'web')).hint)).to.equal('See: homelab proxmox vm show web')
  })

  it('explains that guests on an offline node can be found only by VMID', () => {
    const nameless = (vmid: number, type: Guest['type'], node: string): Guest => {
      const {name: _name, ...rest} = guest(vmid, '', type, node)
      return {...rest, status: 'unknown'}
    }

    const some = [...guests, nameless(103, 'qemu', 'pve3'), nameless(102, 'qemu', 'pve3'), nameless(202, 'lxc', 'pve2')]
    const hint = (type: Guest['type'] | undefined, name: string) =>
      String(expectErr(resolveGuest(some, type, name)).hint)
    expect(hint('qemu', 'ci')).to.equal(
      'VMs of nodes that are offline have no names now, but their VMIDs work: 102, 103 on pve3. See: homelab proxmox vm list',
    )
    expect(hint('lxc', 'ci')).to.contain('Containers of nodes').and.to.contain('work: 202 on pve2. ')
    expect(hint(undefined, 'ci')).to.contain('work: 202 on pve2; 102, 103 on pve3. ')
    expect(hint('qemu', '999')).to.equal('See: homelab proxmox vm list')
    expect(expectOk(resolveGuest(some, 'qemu', '102')).node).to.equal('pve3')
    expect(plain(expectErr(resolveGuest(guests, 'qemu', 'ci')).hint)).to.equal('See: homelab proxmox vm list')
  })

  it('suggests the nearest of both kinds', () => {
    const failed = expectErr(resolveGuest(guests, undefined, 'dnz'))
    expect(failed.message).to.equal('guest "dnz" not found')
    expect(plain(failed.hint)).to.contain('"dns"')
  })
})
