import {expect} from 'chai'
import {wantsColor, type OutputStream} from '../../../../src/cli/process/runtime.js'

describe('colours', () => {
  const cases: readonly [isTTY: boolean, env: Record<string, string>, wanted: boolean][] = [
    [true, {}, true],
    [false, {}, false],
    [true, {TERM: 'dumb'}, false],
    [true, {NO_COLOR: '1'}, false],
    [true, {NO_COLOR: '1', FORCE_COLOR: '1'}, false],
    [false, {FORCE_COLOR: '1'}, true],
    [true, {FORCE_COLOR: ''}, true],
    [true, {FORCE_COLOR: '0'}, false],
    [true, {FORCE_COLOR: 'false'}, false],
  ]
  for (const [isTTY, env, wanted] of cases) {
    it(`colours are ${wanted ? '' : 'not '}used ${isTTY ? 'at a terminal' : 'in a pipe'} with ${JSON.stringify(env)}`, () => {
      expect(wantsColor({isTTY} as OutputStream, env)).to.equal(wanted)
    })
  }
})
