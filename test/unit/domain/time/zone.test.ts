import {expect} from 'chai'
import {isoWeekOf} from '../../../../src/domain/time/zone.js'

describe('ISO weeks', () => {
  const weeks = {
    '2026-12-31': [2026, 53],
    '2027-01-03': [2026, 53],
    '2027-01-04': [2027, 1],
    '2027-01-10': [2027, 1],
    '2027-01-11': [2027, 2],
    '2024-12-30': [2025, 1],
    '2024-12-29': [2024, 52],
  }
  for (const [date, [year, week]] of Object.entries(weeks)) {
    it(`${date} is in week ${week} of ${year}`, () => {
      const [y = 0, month = 0, day = 0] = date.split('-').map(Number)
      expect(isoWeekOf({year: y, month, day})).to.deep.equal({year, week})
    })
  }
})
