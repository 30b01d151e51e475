import {expect} from 'chai'
import type {Container} from '../../../../../../src/autopilot/platforms/docker/compose/types.js'
import {containerCheck} from '../../../../../../src/autopilot/platforms/docker/container-check.js'
import {testsApplication} from '../../../../../../src/autopilot/platforms/docker/updates/health.js'

describe('health checks that confirm a rollback', () => {
  const PLAIN = {status: 'running'} as Container
  const HEALTHY = {status: 'running', health: 'healthy'} as Container
  const rows: [string, {type: string}[], Container[], boolean][] = [
    ['the built-in check of a project', [{type: 'compose'}], [PLAIN], false],
    ['the built-in check of a container', [containerCheck('app')], [PLAIN], false],
    ['a ping', [{type: 'ping'}], [PLAIN], false],
    ['a Docker health check of only the database', [], [PLAIN, HEALTHY], false],
    ['a Docker health check of each running container', [], [HEALTHY, {status: 'exited'} as Container], true],
    ['an HTTP check', [{type: 'compose'}, {type: 'http'}], [PLAIN], true],
  ]
  for (const [name, checks, containers, confirms] of rows) {
    it(`${name} ${confirms ? 'confirms' : 'does not confirm'} a rollback`, () => {
      const complete = checks.map((check) => ({...check, timeoutMs: 1000}))
      expect(testsApplication(complete, containers)).to.equal(confirms)
    })
  }
})
