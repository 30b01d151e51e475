import {expect} from 'chai'
import {updatedSightings} from '../../../../../src/autopilot/updates/tags/install.js'

describe('the age of newer tags', () => {
  it('an overtaken tag keeps its age, and an installed or withdrawn one is forgotten', () => {
    const earlier = ['1.0.1', '1.0.2', '1.0.9'].map((version) => ({name: 'web', version, firstSeen: 5}))
    expect(updatedSightings(earlier, {name: 'web', current: '1.0.1', offered: ['1.0.3'], now: 9})).to.deep.equal([
      {name: 'web', version: '1.0.2', firstSeen: 5},
      {name: 'web', version: '1.0.3', firstSeen: 9},
    ])
  })
})
