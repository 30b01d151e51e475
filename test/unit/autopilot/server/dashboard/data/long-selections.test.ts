import {expect} from 'chai'
import {LongSelections} from '../../../../../../src/autopilot/server/dashboard/data/long-selections.js'
import {selectionFields} from '../../../../../../src/autopilot/server/dashboard/selection.js'
import {expectErr, expectOk} from '../../../../../helpers/result.js'

const formWith = (files: number) => ({
  backup: 'abc',
  ...selectionFields(Array.from({length: files}, (_, number) => `/srv/photos/${number}.jpg`)),
})

describe('a selection of files in a URL', () => {
  it('stays as it is if it is short', () => {
    expect(new LongSelections().shorten(formWith(3))).to.deep.equal(formWith(3))
  })

  it('is replaced by a key that brings it back', () => {
    const selections = new LongSelections()
    const short = selections.shorten(formWith(1000))
    expect(short).to.have.keys('backup', 'selection')
    expect(expectOk(selections.expand(short))).to.deep.equal(formWith(1000))
  })

  it('is refused after a restart, because a form without paths would restore everything', () => {
    const short = new LongSelections().shorten(formWith(1000))
    expect(expectErr(new LongSelections().expand(short)).kind).to.equal('not-found')
  })
})
