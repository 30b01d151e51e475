import {expect} from 'chai'
import {ok} from 'neverthrow'
import {Programs} from '../../../../../../src/autopilot/core/programs/program.js'
import type {ComposeService, Container} from '../../../../../../src/autopilot/platforms/docker/compose/types.js'
import {StackHealth} from '../../../../../../src/autopilot/platforms/docker/updates/health.js'
import {expectErr, expectOk} from '../../../../../helpers/result.js'
import {FakeClock} from '../../../../../helpers/time/fake-clock.js'

describe('the check of an updated project', () => {
  const services = ['web', 'importer'].map((name): ComposeService => ({
    name,
    isJob: false,
    isOptional: false,
    binds: [],
    volumes: [],
  }))
  const containers = [
    {id: '1', name: 'shop-web-1', service: 'web', status: 'running', exitCode: 0},
    {id: '2', name: 'shop-importer-1', service: 'importer', status: 'exited', exitCode: 1},
  ] as Container[]
  const check = (...ignored: string[]) =>
    new StackHealth({containers: async () => ok(containers)}, new FakeClock(), {
      daemon: {host: undefined, programs: new Programs({})},
      timeoutMs: 0,
      ignored,
    }).check(services)

  it('does not wait for a container that is ignored by either of its names', async () => {
    expect(expectErr(await check()).message).to.equal('importer exited with code 1')
    expectOk(await check('importer'))
    expectOk(await check('shop-importer-1'))
  })
})
