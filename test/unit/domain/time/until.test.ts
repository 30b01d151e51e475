import {expect} from 'chai'
import {until} from '../../../../src/domain/time/until.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

describe('until', () => {
  const late = (why: string): string => why

  it('until polls after each pause, and returns the first result', async () => {
    const clock = new FakeClock()
    const found = [undefined, undefined, 'found']
    const poll = async () => found.shift()
    expect(await until(poll, {clock, late, pauseMs: (polls) => 100 * 2 ** polls})).to.equal('found')
    expect(clock.slept).to.deep.equal([100, 200])
  })

  it('until polls once more at the deadline', async () => {
    const clock = new FakeClock()
    let polls = 0
    const poll = async () => void polls++
    expect(await until(poll, {clock, deadline: clock.now() + 250, late, pauseMs: 100})).to.equal('timeout')
    expect([polls, clock.slept]).to.deep.equal([4, [100, 100, 100]])
  })

  it('until ends when a pause is interrupted', async () => {
    const clock = new FakeClock()
    const stop = new AbortController()
    clock.sleep = async () => stop.abort()
    let polls = 0
    const poll = async () => void polls++
    expect(await until(poll, {clock, late, pauseMs: 100, signal: stop.signal})).to.equal('interrupted')
    expect(polls).to.equal(1)
  })
})
