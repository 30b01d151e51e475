import {expect} from 'chai'
import {awaitHealth, watchHealth, type Reading} from '../../../../src/autopilot/monitoring/await-health.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const GOOD: Reading = {}
const BAD: Reading = {problem: 'down'}
const DOUBT: Reading = {problem: 'no answer', isDoubtful: true}

/** Plays readings, and repeats the last one. */
function play(readings: readonly Reading[]) {
  const clock = new FakeClock(0)
  let count = 0
  return {clock, read: async () => readings[Math.min(count++, readings.length - 1)]!}
}

describe('waiting for a service to work', () => {
  const rows: [string, Reading[], string | undefined, number][] = [
    ['ends after three good readings', [GOOD], undefined, 10],
    ['counts again after a bad reading', [GOOD, GOOD, BAD, GOOD], undefined, 25],
    ['ends at the deadline', [BAD], 'down', 60],
    ['lets a service finish its good readings after the deadline', [...Array(12).fill(BAD), GOOD], undefined, 70],
    ['ends at once if that cannot help', [BAD, {...BAD, isFinal: true}], 'down', 5],
    ['takes a longer deadline from the readings', [{...BAD, timeoutMs: 600_000}], 'down', 600],
  ]
  for (const [title, readings, problem, seconds] of rows) {
    it(`the wait for health ${title}`, async () => {
      const {clock, read} = play(readings)
      const found = await awaitHealth(read, {clock, successes: 3, timeoutMs: 60_000})
      expect([found, clock.now() / 1000]).to.deep.equal([problem, seconds])
    })
  }

  it('an interrupted wait for health is no success', async () => {
    const {clock, read} = play([GOOD])
    const signal = AbortSignal.abort()
    expect(await awaitHealth(read, {clock, signal, successes: 3, timeoutMs: 1})).to.equal('interrupted')
    expect(await watchHealth(read, {clock, signal, watchMs: 1})).to.equal('interrupted')
  })
})

describe('watching a service', () => {
  const rows: [string, Reading[], string | undefined, number][] = [
    ['lasts exactly its time', [GOOD], undefined, 12],
    ['ends with one failure', [GOOD, BAD, GOOD], 'down', 10],
    ['has a reading at its very end', [GOOD, GOOD, BAD], 'down', 12],
    ['outlasts a dropped connection', [GOOD, DOUBT, DOUBT, GOOD], undefined, 20],
    ['ends if the service stays out of reach', [GOOD, GOOD, DOUBT], 'no answer', 22],
  ]
  for (const [title, readings, problem, seconds] of rows) {
    it(`the watch ${title}`, async () => {
      const {clock, read} = play(readings)
      expect([await watchHealth(read, {clock, watchMs: 12_000}), clock.now() / 1000]).to.deep.equal([problem, seconds])
    })
  }
})
