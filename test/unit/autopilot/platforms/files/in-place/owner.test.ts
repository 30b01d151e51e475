import {expect} from 'chai'
import {soleOwner} from '../../../../../../src/autopilot/platforms/files/in-place/owner.js'

describe('soleOwner', () => {
  const photo = {uid: 1000, gid: 100}

  it('the owner of all files is chosen, also below a folder without one', () => {
    expect(soleOwner([{}, photo, photo])).to.equal('1000:100')
  })

  it('no owner is chosen if the users or the groups differ', () => {
    expect(soleOwner([photo, {...photo, uid: 33}])).to.equal(undefined)
    expect(soleOwner([photo, {...photo, gid: 33}])).to.equal(undefined)
  })

  for (const id of [0, -1, 2 ** 32 - 1, 2 ** 32, 0.5, Number.NaN]) {
    it(`the ID ${id} from a backup is never chosen, because it could mean root`, () => {
      expect(soleOwner([{...photo, uid: id}])).to.equal(undefined)
      expect(soleOwner([{...photo, gid: id}])).to.equal(undefined)
    })
  }
})
