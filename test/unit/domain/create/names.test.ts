import {expect} from 'chai'
import {checkNewNames, numberedNames} from '../../../../src/domain/create/names.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const guest = (name: string, vmid: number): Guest => ({
  vmid,
  name,
  type: 'qemu',
  node: 'pve1',
  status: 'stopped',
  template: false,
  tags: [],
})

describe('numbered names', () => {
  it('numbered names start at one, with the number before the domain', () => {
    expect(expectOk(numberedNames('web', 3))).to.deep.equal(['web-1', 'web-2', 'web-3'])
    expect(expectOk(numberedNames('web.lab', 1))).to.deep.equal(['web-1.lab'])
  })

  it('numbered names are valid guest names', () => {
    expect(expectErr(numberedNames('web_', 2)).message).to.contain('"web_"')
    expect(expectErr(numberedNames('a'.repeat(62), 10)).message).to.contain('-1')
  })

  it('all numbered names must be free', () => {
    expect(checkNewNames(['web-1', 'web-2'], [guest('web', 100), guest('db', 101)]).isOk()).to.equal(true)
    const failed = expectErr(checkNewNames(['web-1', 'web-2'], [guest('web-2', 100)]))
    expect(failed).to.deep.include({kind: 'already-exists', details: {names: ['web-2'], vmids: [100]}})
    expect(failed.message).to.contain('web-2 (VM 100) on pve1 already exists')
  })

  it('a numbered name must not look like a VMID', () => {
    const failed = expectErr(checkNewNames(['101'], [guest('web', 100)]))
    expect(failed.kind).to.equal('already-exists')
    expect(failed.message).to.equal('the name "101" would be mistaken for a VMID')
    expect(checkNewNames(['101a'], []).isOk()).to.equal(true)
  })
})
