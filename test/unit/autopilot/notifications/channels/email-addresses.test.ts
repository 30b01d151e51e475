import {hostname} from 'node:os'
import {expect} from 'chai'
import {incompleteAddresses, usableSender} from '../../../../../src/autopilot/notifications/channels/email-addresses.js'

describe('email addresses', () => {
  it('finds each part of an entry that is no full address', () => {
    const entries = ['a@example.org', '"Doe, J" <j@example.org>', 'Homelab <root>', 'a@example.org, root']
    expect(entries.map((entry) => incompleteAddresses(entry))).to.deep.equal([[], [], ['Homelab <root>'], ['root']])
  })

  it("an incomplete sender gets the login's address, or one at this machine", () => {
    expect(usableSender('Homelab <a@example.org>')).to.equal('Homelab <a@example.org>')
    expect(usableSender('Homelab <root>', 'me@example.org')).to.have.property('address', 'me@example.org')
    expect(usableSender('root', 'me')).to.have.property('address', `root@${hostname()}`)
  })
})
