import {HaRepository} from '../../src/repositories/cluster/ha.js'
import {NodePowerRepository} from '../../src/repositories/node/nodes.js'
import {itSendsValidRequests, requestsOf} from './request-recorder.js'

describe('node power requests', () => {
  itSendsValidRequests(
    requestsOf((connection) => {
      const machines = new NodePowerRepository(connection)
      return [
        machines.command('pve1', 'reboot'),
        machines.command('pve1', 'shutdown'),
        machines.wake('pve1'),
        machines.wakeTarget('pve1'),
      ]
    }),
  )

  describe('disarming HA, since 9.2', () => {
    itSendsValidRequests(
      requestsOf((connection) => [new HaRepository(connection).disarm('ignore'), new HaRepository(connection).arm()]),
      ['9.2'],
    )
  })
})
