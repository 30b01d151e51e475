import {HISTORY_SPANS} from '../../src/domain/guest/current-status.js'
import {GuestRepository} from '../../src/repositories/guest/guests.js'
import {itSendsValidRequests, requestsOf} from './request-recorder.js'

const vm = {vmid: 100, name: 'web', type: 'qemu', node: 'pve1'} as const
const container = {...vm, type: 'lxc'} as const

describe('requests for waiting and statistics', () => {
  itSendsValidRequests(
    requestsOf((connection) => {
      const monitor = new GuestRepository(connection)
      return [vm, container].flatMap((guest) => [
        monitor.current(guest),
        ...HISTORY_SPANS.map((span) => monitor.history(guest, span)),
      ])
    }),
  )
})
