import {expect} from 'chai'
import {withUnstable} from '../../../../src/autopilot/monitoring/health-rows.js'
import type {Flapping} from '../../../../src/autopilot/problems/flapping.js'

describe('the rows of `autopilot check`', () => {
  it('a service that has gone down repeatedly is unstable while it is up', () => {
    const rows = (['up', 'up', 'down'] as const).map((state, index) => ({name: `app${index}`, state, since: ''}))
    const flapping = ['app1', 'app2'].map((service) => ({service, text: 'down 3 times in 9m'}) as Flapping)
    expect(withUnstable(rows, [], flapping).map(({name, problem, state}) => [name, state, problem])).to.deep.equal([
      ['app2', 'down', undefined],
      ['app1', 'unstable', 'down 3 times in 9m'],
      ['app0', 'up', undefined],
    ])
  })
})
