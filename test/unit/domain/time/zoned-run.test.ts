import {expect} from 'chai'
import {parseCalendarEvent} from '../../../../src/domain/time/calendar-event.js'
import {zonedNextRuns, zonedText} from '../../../../src/domain/time/zoned-run.js'
import {expectOk} from '../../../helpers/result.js'

const BERLIN = 'Europe/Berlin'

function runs(schedule: string, after: string, count = 3, zone = BERLIN): string[] {
  const event = expectOk(parseCalendarEvent(schedule))
  return zonedNextRuns(event, Date.parse(after) / 1000, zone, count).map((at) => zonedText(at, zone))
}

describe('schedules in a time zone', () => {
  it('a schedule keeps its local time across daylight saving changes', () => {
    expect(runs('04:00', '2026-03-27T12:00:00Z')).to.deep.equal([
      '2026-03-28T04:00:00+01:00',
      '2026-03-29T04:00:00+02:00',
      '2026-03-30T04:00:00+02:00',
    ])
    expect(runs('sat 22:00', '2026-10-20T12:00:00Z', 2)).to.deep.equal([
      '2026-10-24T22:00:00+02:00',
      '2026-10-31T22:00:00+01:00',
    ])
  })

  it('a run in the skipped hour happens later', () => {
    expect(runs('02:30', '2026-03-28T12:00:00Z', 2)).to.deep.equal([
      '2026-03-29T03:30:00+02:00',
      '2026-03-30T02:30:00+02:00',
    ])
  })

  it('a run in the repeated hour happens once', () => {
    expect(runs('02:30', '2026-10-24T12:00:00Z', 2)).to.deep.equal([
      '2026-10-25T02:30:00+02:00',
      '2026-10-26T02:30:00+01:00',
    ])
    expect(runs('*/30', '2026-10-25T00:00:00Z', 3)).to.deep.equal([
      '2026-10-25T02:30:00+02:00',
      '2026-10-25T03:00:00+01:00',
      '2026-10-25T03:30:00+01:00',
    ])
    // Asked in the second of the two hours.
    expect(runs('*:15', '2026-10-25T01:05:00Z', 2)).to.deep.equal([
      '2026-10-25T02:15:00+01:00',
      '2026-10-25T03:15:00+01:00',
    ])
  })

  it('schedules work in zones without daylight saving, and in the southern hemisphere', () => {
    expect(runs('daily', '2026-03-28T12:00:00Z', 2, 'UTC')).to.deep.equal([
      '2026-03-29T00:00:00+00:00',
      '2026-03-30T00:00:00+00:00',
    ])
    expect(runs('02:30', '2026-10-03T00:00:00Z', 2, 'Australia/Sydney')).to.deep.equal([
      '2026-10-04T03:30:00+11:00',
      '2026-10-05T02:30:00+11:00',
    ])
    expect(runs('06:00', '2026-03-28T12:00:00Z', 1, 'Asia/Kolkata')).to.deep.equal(['2026-03-29T06:00:00+05:30'])
    expect(runs('06:00', '2026-01-28T12:00:00Z', 1, 'America/New_York')).to.deep.equal(['2026-01-29T06:00:00-05:00'])
  })

  it('the next run is always later, and matches the schedule', () => {
    const schedules = ['02:30', '*/15', 'sun 01..03:10', '*:00', '*-*-1 02:00', 'mon..fri 03:05']
    for (const start of ['2026-03-28T20:00:00Z', '2026-10-24T20:00:00Z']) {
      for (const schedule of schedules) {
        const event = expectOk(parseCalendarEvent(schedule))
        const found = zonedNextRuns(event, Date.parse(start) / 1000, BERLIN, 40)
        for (const [index, at] of found.entries()) {
          expect(at, `${schedule} ${index}`).to.be.greaterThan(found[index - 1] ?? Date.parse(start) / 1000)
          const hour = Number(zonedText(at, BERLIN).slice(11, 13))
          const inTheGap = start.startsWith('2026-03') && zonedText(at, BERLIN).startsWith('2026-03-29T03')
          if (!inTheGap) expect(event.hours?.has(hour) ?? true, `${schedule} ${zonedText(at, BERLIN)}`).to.equal(true)
        }
      }
    }
  })

  it('a date that never occurs has no next run', () => {
    expect(runs('02-30 01:00', '2026-01-01T00:00:00Z')).to.deep.equal([])
  })
})
