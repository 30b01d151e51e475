import {expect} from 'chai'
import sinon from 'sinon'
import {systemClock} from '../../../../src/domain/time/clock.js'

describe('the system clock', () => {
  afterEach(() => sinon.restore())

  it('never passes a negative delay to setTimeout, which would print a warning', async () => {
    const spy = sinon.spy(globalThis, 'setTimeout')
    await systemClock.sleep(-122)
    expect(spy.firstCall.args[1]).to.equal(0)
  })
})
