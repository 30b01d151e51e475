import {expect} from 'chai'
import {allProblems} from '../../../../../src/autopilot/setup/deploy/deployment.js'

const REFUSED = 'photos: me@example.org: Permission denied (publickey).'

describe('the problems of a deployment', () => {
  it('a refused login advises deploy.ssh_from if the key is installed everywhere', () => {
    expect(allProblems([], [REFUSED])[0]).to.contain('deploy.ssh_from')
  })

  it('a refused login gets no advice about addresses while an account lacks the key', () => {
    const missingKey = 'Add this public key to that account'
    expect(allProblems([missingKey], [REFUSED])).to.deep.equal([missingKey, REFUSED])
  })
})
