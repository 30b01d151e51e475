import {expect} from 'chai'
import {formatTime, formatTimeWithZone} from '../../../../src/domain/time/format.js'
import {parseMoment} from '../../../../src/domain/time/moment.js'
import {expectOk} from '../../../helpers/result.js'

const TIME = '2026-01-31T02:00:05Z'

describe('formatting of times', () => {
  const originalZone = process.env['TZ']
  afterEach(() => {
    process.env['TZ'] = originalZone
  })

  for (const [zone, expected] of [
    ['America/St_Johns', '2026-01-30 22:30:05 -03:30'],
    ['Pacific/Kiritimati', '2026-01-31 16:00:05 +14:00'],
    ['UTC', '2026-01-31 02:00:05 UTC'],
  ] as const) {
    it(`a time that is printed in ${zone} can be typed again`, () => {
      process.env['TZ'] = zone
      expect(formatTimeWithZone(TIME)).to.equal(expected)
      for (const text of [expected, formatTime(TIME)]) {
        expect(expectOk(parseMoment(text))).to.deep.equal({at: new Date(TIME)})
      }
    })
  }

  it('text that is not a time is printed unchanged', () => {
    expect(formatTimeWithZone('no date')).to.equal('no date')
  })
})
