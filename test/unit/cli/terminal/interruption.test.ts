import {expect} from 'chai'
import sinon from 'sinon'
import {Interruption} from '../../../../src/cli/terminal/interruption.js'
import {failure} from '../../../../src/domain/failure.js'
import {plain} from '../../../helpers/cli/plain.js'

describe('an interruption', () => {
  it('an interruption reports the completed steps and the running tasks', () => {
    const interruption = new Interruption()
    interruption.stop('terminated')
    interruption.stop('interrupted')
    expect(interruption.asFailure()).to.deep.equal(failure('terminated', 'terminated'))
    const cause = failure('interrupted', 'sent 2 of 3 parts', {hint: 'Upload it again'})
    expect(interruption.asFailure(cause)).to.deep.equal({...cause, kind: 'terminated'})
    for (const upid of ['UPID:a:', 'UPID:b:', 'UPID:c:']) interruption.started(upid)

    interruption.ended('UPID:b:')
    const running = {
      upid: 'UPID:a:',
      details: {running: ['UPID:a:', 'UPID:c:']},
      hint: 'to wait for it again: homelab proxmox task wait UPID:a: UPID:c:',
    }
    expect(plain(interruption.asFailure(failure('unexpected', 'aborted')))).to.deep.equal({
      kind: 'terminated',
      message: 'terminated; the task is still running',
      ...running,
    })
    expect(plain(interruption.withRunning(failure('timeout', 'late')))).to.deep.equal({
      kind: 'timeout',
      message: 'late',
      ...running,
    })
    expect(interruption.withRunning(failure('locked', 'busy'))).to.deep.equal(failure('locked', 'busy'))
  })

  it('an interruption aborts nothing once a critical section has begun', async () => {
    const clock = sinon.useFakeTimers()
    try {
      for (const isCritical of [false, true]) {
        const interruption = new Interruption()
        if (isCritical) interruption.enterCritical('')

        const first = interruption.orStopped(new Promise((resolve) => setTimeout(resolve, 60_000, 'done')))
        interruption.stop('interrupted')
        expect([interruption.signal.aborted, interruption.requests.aborted]).to.deep.equal([true, !isCritical])
        await clock.tickAsync(60_000)
        expect(await first).to.equal(isCritical ? 'done' : 'grace-over')
      }
    } finally {
      clock.restore()
    }
  })
})
