import {expect} from 'chai'
import sinon from 'sinon'
import {awakeTime, systemClock} from '../../../../src/domain/time/clock.js'
import {suspendCounter} from '../../../../src/domain/time/suspend.js'
import {withTimeLimit} from '../../../../src/domain/time/time-limit.js'
import {until} from '../../../../src/domain/time/until.js'

const MINUTE_MS = 60_000

describe('a laptop that sleeps', () => {
  afterEach(() => sinon.restore())

  const SLEEPS = {
    'timers stop, as on Linux': (timers: sinon.SinonFakeTimers) => timers.setSystemTime(timers.now + 60 * MINUTE_MS),
    'timers go on, as on Windows': (timers: sinon.SinonFakeTimers) => timers.jump(60 * MINUTE_MS),
  }

  for (const [kind, sleep] of Object.entries(SLEEPS)) {
    it(`an hour asleep does not count towards a deadline or a time limit if ${kind}`, async () => {
      const timers = sinon.useFakeTimers()
      const clock = {...systemClock, suspendedMs: suspendCounter()}
      const late = sinon.spy()
      void until(async () => undefined, {clock, deadline: awakeTime(clock) + 3 * MINUTE_MS, late, pauseMs: 10_000})
      void withTimeLimit(3 * MINUTE_MS, (signal) => new Promise(() => signal.addEventListener('abort', late)))

      await timers.tickAsync(MINUTE_MS)
      sleep(timers)
      await timers.tickAsync(1.75 * MINUTE_MS)
      expect(late.callCount).to.equal(0)
      await timers.tickAsync(0.5 * MINUTE_MS)
      expect(late.callCount).to.equal(2)
    })
  }
})
