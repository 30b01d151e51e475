import {expect} from 'chai'
import type {Priority} from '../../../../../src/autopilot/core/settings/settings.js'
import {dueForTest, longestUntested} from '../../../../../src/autopilot/restore/restore-tests/due.js'
import {DAY_MS} from '../../../../../src/domain/time/duration.js'

const DAYS = 365

/** Returns the days of a year on which each service is tested. The first services are the important or untestable ones. */
function testDays(count: number, {everyDays = 1, high = 0, untestable = 0} = {}): number[][] {
  const services = Array.from({length: count}, (): number[] => [])
  for (let day = 0; day < DAYS; day += everyDays) {
    const candidates = services.map((days, index) => ({
      days,
      priority: (index < high ? 'high' : 'normal') as Priority,
      ...(days.length > 0 && {lastTest: {at: days.at(-1)! * DAY_MS, hasPassed: index >= untestable}}),
    }))
    for (const {days} of dueForTest(candidates, day * DAY_MS, (day + everyDays) * DAY_MS)) days.push(day)
  }

  return services
}

const gaps = (days: readonly number[]): number[] => days.slice(1).map((day, index) => day - days[index]!)
const longestWait = (services: readonly number[][]): number =>
  Math.max(...services.flatMap((days) => gaps([0, ...days, DAYS])))

describe('the choice of services for restore tests', () => {
  for (const count of [1, 7, 29, 200]) {
    it(`spreads the monthly tests of ${count} services over the nights`, () => {
      const services = testDays(count)
      expect(longestWait(services)).to.equal(28)
      expect(Math.min(...services.flatMap((days) => gaps(days)))).to.equal(28)
      expect(services.filter((days) => days.includes(28))).to.have.length(Math.ceil(count / 28))
    })
  }

  it('tests every service once a month on a weekly or monthly schedule', () => {
    expect(longestWait(testDays(30, {everyDays: 7}))).to.equal(28)
    expect(longestWait(testDays(30, {everyDays: 31}))).to.equal(31)
  })

  it('tests services with high priority twice as often', () => {
    const services = testDays(10, {high: 2})
    expect(longestWait(services.slice(0, 2))).to.equal(14)
    expect(longestWait(services)).to.equal(28)
  })

  it('retries untestable services at most weekly, without delaying the others', () => {
    const services = testDays(20, {untestable: 10})
    expect(longestWait(services)).to.equal(28)
    expect(Math.min(...services.flatMap((days) => gaps(days)))).to.be.at.least(7)
    expect(longestWait(testDays(3, {untestable: 1}).slice(0, 1))).to.equal(7)
  })

  it('tests new services first, in the order of their priority', () => {
    const tested = {priority: 'high', lastTest: {at: 0, hasPassed: true}} as const
    const sorted = longestUntested([tested, {priority: 'low'}, {priority: 'normal'}], DAYS * DAY_MS)
    expect(sorted.map(({priority}) => priority)).to.deep.equal(['normal', 'low', 'high'])
  })
})
