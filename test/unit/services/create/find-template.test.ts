import {expect} from 'chai'
import type {Guest} from '../../../../src/domain/guest.js'
import {findTemplate} from '../../../../src/services/create/find-template.js'
import {expectErr} from '../../../helpers/result.js'

describe('the hint for an unknown template', () => {
  const base = {node: 'pve1', status: 'stopped', template: true, tags: []} as const
  const guests: Guest[] = [
    {...base, vmid: 9000, type: 'qemu', name: 'ubuntu'},
    {...base, vmid: 9001, type: 'lxc', name: 'alpine'},
  ]
  const hintFor = (name: string) => expectErr(findTemplate(guests, 'qemu', name)).hint

  it('suggests only templates of the requested guest type', () => {
    expect(String(hintFor('ubunto'))).to.include('Did you mean "ubuntu"?')
    expect(String(hintFor('alpino'))).to.equal('See: homelab proxmox template list -l type=qemu')
  })
})
