import {expect} from 'chai'
import {parseInitState} from '../../../../src/domain/restore-test/init-state.js'

describe("the state of a container's init", () => {
  for (const [output, state] of [
    ['systemd degraded\n', 'booted'],
    ['systemd maintenance\n', 'failed'],
    ['Failed to connect to bus\nsystemd \n', 'starting'],
    ['OpenRC running\n', 'booted'],
    ['init starting\n', 'starting'],
    ['systemd offline\n', 'unknown'],
    ['', 'unknown'],
  ] as const) {
    it(`is ${state} for ${JSON.stringify(output)}`, () => {
      expect(parseInitState(output).state).to.equal(state)
    })
  }
})
