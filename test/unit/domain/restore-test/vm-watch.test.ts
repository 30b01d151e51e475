import {expect} from 'chai'
import {SWITCHED_OFF, watchVm} from '../../../../src/domain/restore-test/vm-watch.js'
import {MIB} from '../../../../src/domain/units.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

interface Behavior {
  readonly bytesAt?: (seconds: number) => number
  /** Seconds from the first press to the stop. */
  readonly obeysAfter?: number
  readonly diesAt?: number
  readonly isLocked?: boolean
  readonly waitsForAgent?: boolean
}

/** Returns the result of watching a VM without agent and console, and the virtual second of the first press. */
async function watch(behavior: Behavior) {
  const {bytesAt = () => 28 * MIB, diesAt = Infinity, isLocked, obeysAfter = Infinity, waitsForAgent = false} = behavior
  const clock = new FakeClock(0)
  const seconds = () => clock.now() / 1000
  let pressedAt = Infinity
  const vm = {
    hasStopped: async () => seconds() >= Math.min(diesAt, pressedAt + obeysAfter),
    readConsole: async () => '',
    readBytes: async () => bytesAt(seconds()),
    async pressPowerButton() {
      if (isLocked) return 'failed' as const

      pressedAt = Math.min(pressedAt, seconds())
      const remaining = pressedAt + obeysAfter - seconds()
      clock.advance(Math.min(remaining, 30) * 1000)
      return remaining <= 30 ? ('obeyed' as const) : ('ignored' as const)
    },
  }
  const seen = await watchVm(vm, {clock, limitMs: 180_000, signal: undefined, waitsForAgent})
  return {result: seen.isOk() ? seen.value : seen.error.message, pressedAt, endedAt: seconds()}
}

describe('the watch of a VM without an agent', () => {
  it('the power button is pressed once the disk is quiet, and a slow shutdown counts', async () => {
    const seen = await watch({bytesAt: (seconds) => Math.min(seconds, 20) * MIB, obeysAfter: 40})
    expect(seen).to.deep.equal({result: SWITCHED_OFF, pressedAt: 30, endedAt: 70})
  })

  it('the power button is the last resort if the disk stays busy or an agent is expected', async () => {
    for (const behavior of [{bytesAt: (seconds: number) => seconds * MIB}, {waitsForAgent: true}]) {
      expect(await watch({...behavior, obeysAfter: 0})).to.include({result: SWITCHED_OFF, pressedAt: 180})
    }
  })

  it('a VM that ignores the power button gives no evidence', async () => {
    expect(await watch({})).to.include({result: undefined})
  })

  it('a slow shutdown counts although it keeps the disk busy', async () => {
    const seen = await watch({bytesAt: (seconds) => Math.max(seconds, 20) * MIB, obeysAfter: 40})
    expect(seen.result).to.equal(SWITCHED_OFF)
  })

  it('a VM that is stopped after it has ignored the power button has not booted', async () => {
    expect((await watch({diesAt: 41})).result).to.equal('the VM stopped, but no shutdown task succeeded')
    expect((await watch({diesAt: 210, waitsForAgent: true})).result).to.equal(undefined)
  })

  it('a stop without a press is a failure', async () => {
    for (const behavior of [{diesAt: 4}, {diesAt: 60, isLocked: true}]) {
      expect((await watch(behavior)).result).to.equal('the guest stopped after it was started')
    }
  })

  it('a VM that reads almost nothing fails before the time limit', async () => {
    const {endedAt, result} = await watch({bytesAt: () => 2560})
    expect(result).to.contain('found nothing to boot')
    expect(endedAt).to.equal(46)
  })
})
