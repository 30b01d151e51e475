import {parseUpid} from '../../src/domain/task/upid.js'
import {TaskRepository} from '../../src/repositories/node/tasks.js'
import {itSendsValidRequests, requestsOf} from './request-recorder.js'

const UPID = parseUpid('UPID:pve1:00005A3F:000B574D:6B0178DD:qmshutdown:100:root@pam!t1:')!

describe('task requests', () => {
  itSendsValidRequests(
    requestsOf((connection) => {
      const tasks = new TaskRepository(connection)
      return [
        tasks.list('pve1'),
        tasks.list('pve1', {source: 'active', vmid: 100, type: 'qmstart', user: 'root', limit: 5}),
        tasks.list('pve1', {
          source: 'archive',
          endings: ['ok', 'warning', 'error', 'unknown'],
          since: {at: new Date(1_795_000_000_000)},
          until: {at: new Date(1_796_000_000_500)},
        }),
        tasks.status(UPID),
        tasks.log(UPID, 3),
        tasks.stop(UPID),
        tasks.recent(),
      ]
    }),
  )
})
