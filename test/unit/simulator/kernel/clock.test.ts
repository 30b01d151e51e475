import {expect} from 'chai'
import sinon from 'sinon'
import {Clock} from '../../../../src/simulator/kernel/clock.js'

const turns = async (count: number): Promise<void> => {
  for (let turn = 0; turn < count; turn++) await new Promise(setImmediate)
}

describe('simulator clock', () => {
  let realTime: sinon.SinonFakeTimers
  beforeEach(() => (realTime = sinon.useFakeTimers({now: 2e12, toFake: ['Date', 'setTimeout', 'clearTimeout']})))
  afterEach(() => realTime.restore())

  it('fires in due order at instant speed while the displayed time is that of the wall', async () => {
    const clock = new Clock({kind: 'instant'})
    const fired: string[] = []
    clock.after(300, () => fired.push('decay'))
    clock.after(1, () => {
      fired.push('first')
      clock.after(2, () => fired.push('third'))
    })
    clock.after(2, () => fired.push('second'))
    await turns(10)
    expect(fired).to.deep.equal(['first', 'second', 'third', 'decay'])
    expect(clock.nowMs()).to.equal(Date.now())
    clock.stop()
  })

  it('timeouts last a moment at instant speed', async () => {
    const clock = new Clock({kind: 'instant'})
    const fired: string[] = []
    const waitOptions = clock.sleep(1, {wait: 'patience'}).then(() => fired.push('patience'))
    await clock.sleep(1000).then(() => fired.push('work'))
    realTime.tick(50)
    await waitOptions
    expect(fired).to.deep.equal(['work', 'patience'])
    clock.stop()
  })

  for (const mode of [{kind: 'instant'}, {kind: 'scaled', factor: 1000}] as const) {
    it(`a timeout for a client takes real seconds at ${mode.kind} speed`, async () => {
      const clock = new Clock(mode)
      const timeOut = sinon.spy()
      clock.after(10, timeOut, {wait: 'client'})
      await turns(2)
      realTime.tick(9999)
      expect(timeOut.called).to.equal(false)
      realTime.tick(1)
      expect(timeOut.called).to.equal(true)
      clock.stop()
    })
  }

  it('a stepped clock moves only by advance, and fires the timers on the way', async () => {
    const clock = new Clock({kind: 'stepped'}, 4_000_000_000_000)
    const seen: number[] = []
    const start = clock.nowMs()
    const worker = (async () => {
      for (let step = 0; step < 3; step++) {
        await clock.sleep(10)
        seen.push((clock.nowMs() - start) / 1000)
      }
    })()
    await turns(5)
    expect(seen).to.deep.equal([])
    await clock.advance(25)
    expect(seen).to.deep.equal([10, 20])
    expect(clock.nowMs() - start).to.equal(25_000)
    await clock.advance(5)
    await worker
    expect(seen).to.deep.equal([10, 20, 30])
  })

  it('lets work pass faster than the displayed time, which is never behind a given one', async () => {
    const clock = new Clock({kind: 'scaled', factor: 1000}, Date.now() + 1_000_000)
    const before = clock.nowMs()
    expect(before).to.equal(Date.now() + 1_000_000)
    const work = clock.sleep(20)
    realTime.tick(20)
    await work
    expect(clock.nowMs() - before).to.equal(20)
    clock.stop()
  })

  it('a running clock fires on time after it was advanced', async () => {
    const clock = new Clock({kind: 'scaled', factor: 1})
    const fired = sinon.spy()
    clock.after(30, () => {})
    await clock.advance(35)
    clock.after(1, fired)
    realTime.tick(1000)
    expect(fired.called).to.equal(true)
    clock.stop()
  })

  it('rejects a sleep whose signal aborts, with its reason', async () => {
    const clock = new Clock({kind: 'stepped'})
    const abort = new AbortController()
    const sleep = clock.sleep(10, {signal: abort.signal})
    abort.abort(new Error('stopped'))
    await sleep.then(
      () => expect.fail('the sleep went through'),
      (error: Error) => expect(error.message).to.equal('stopped'),
    )
  })

  it('cancels timers, repeats others, and keeps only lasting ones on clear', async () => {
    const clock = new Clock({kind: 'stepped'})
    const fired: string[] = []
    clock.after(1, () => fired.push('cancelled')).cancel()
    const every = clock.every(10, () => fired.push('tick'))
    await clock.advance(25)
    every.cancel()
    await clock.advance(25)
    expect(fired).to.deep.equal(['tick', 'tick'])
    clock.after(1, () => fired.push('cleared'))
    clock.after(1, () => fired.push('lasting'), {lasting: true})
    clock.clear()
    await clock.advance(2)
    expect(fired).to.deep.equal(['tick', 'tick', 'lasting'])
  })
})
