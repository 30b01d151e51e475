import {ImportSourceRepository} from '../../src/repositories/import/sources.js'
import {itSendsValidRequests, requestsOf} from './request-recorder.js'

describe('requests for VMs to import', () => {
  itSendsValidRequests(
    requestsOf((connection) => {
      const sources = new ImportSourceRepository(connection)
      const source = {storage: 'esx', volume: 'esx:ha-datacenter/datastore1/a b/a b.vmx'}
      return [sources.list('pve1', 'esx'), sources.metadata('pve1', source)]
    }),
    ['8.4', '9.2'],
  )
})
