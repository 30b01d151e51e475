import {HaRepository} from '../../src/repositories/cluster/ha.js'
import {MappingRepository} from '../../src/repositories/cluster/mappings.js'
import {itSendsValidRequests, requestsOf} from './request-recorder.js'

describe('placement requests', () => {
  itSendsValidRequests(requestsOf((connection) => [new HaRepository(connection).members()]))

  describe('before 9.0, and on 9.x before the HA groups were migrated to rules', () => {
    itSendsValidRequests(requestsOf((connection) => [new HaRepository(connection).groups()]))
  })

  describe('since 9.0', () => {
    itSendsValidRequests(
      requestsOf((connection) => [new HaRepository(connection).rules()]),
      ['9.2'],
    )
  })

  describe('resource mappings, since 8.0', () => {
    itSendsValidRequests(
      requestsOf((connection) =>
        (['pci', 'usb', 'dir'] as const).map((kind) => new MappingRepository(connection).list(kind)),
      ),
      ['8.4', '9.2'],
    )
  })
})
