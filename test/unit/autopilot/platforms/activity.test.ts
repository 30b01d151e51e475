import {expect} from 'chai'
import {ok} from 'neverthrow'
import type {ServiceSettings} from '../../../../src/autopilot/core/settings/settings.js'
import {Checker} from '../../../../src/autopilot/monitoring/checks/checker.js'
import {readActivity} from '../../../../src/autopilot/platforms/activity.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'

function read(type: string, {output = '', problem}: {output?: string; problem?: string}) {
  const limited = {run: async () => ok(output)}
  const programs = {within: (_ms: number, work: (programs: object) => unknown) => work(limited)}
  const autopilot = new StubAutopilot({programs}).with(Checker, {probe: async () => problem})
  const service: ServiceSettings = {name: 'app', type, backup: false, paths: [], exclude: []}
  return readActivity(service, autopilot)
}

describe('whether a service runs or has run', () => {
  for (const [output, expected] of [
    ['ActiveState=inactive\nInvocationID=\n', {isRunning: false, starts: []}],
    ['ActiveState=failed\nInvocationID=1f\n', {isRunning: false, starts: ['InvocationID=1f']}],
    ['ActiveState=activating\nInvocationID=1f\n', {isRunning: true, starts: ['InvocationID=1f']}],
    ['', undefined],
  ] as const) {
    it(`reads a systemd unit with ${JSON.stringify(output)}`, async () => {
      expect(await read('systemd', {output})).to.deep.equal(expected)
    })
  }

  it('trusts the built-in check of other platforms only if it passes', async () => {
    expect(await read('libvirt', {})).to.deep.equal({isRunning: true, starts: []})
    expect(await read('libvirt', {problem: 'no answer'})).to.equal(undefined)
  })
})
