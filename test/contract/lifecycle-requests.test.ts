import {JobRepository} from '../../src/repositories/cluster/jobs.js'
import {GuestRepository} from '../../src/repositories/guest/guests.js'
import {itSendsValidRequests, requestsOf} from './request-recorder.js'

describe('guest lifecycle requests', () =>
  itSendsValidRequests(
    requestsOf((connection) => {
      const jobs = new JobRepository(connection)
      const guests = new GuestRepository(connection)
      const everything = {newid: 120, name: 'copy', snapname: 'before', target: 'pve2', storage: 'nas', pool: 'lab'}
      return [
        jobs.replications(),
        jobs.backups(),
        ...(['qemu', 'lxc'] as const).flatMap((type) => {
          const guest = {type, vmid: 100, node: 'pve1'}
          return [
            guests.clone(guest, {...everything, full: true, description: 'a\nb'}),
            guests.clone(guest, {newid: 121, name: 'thin', full: false}),
            guests.convertToTemplate(guest),
            guests.stop(guest),
          ]
        }),
      ]
    }),
  ))

describe('a stop that overrules a shutdown', () =>
  itSendsValidRequests(
    requestsOf((connection) =>
      (['qemu', 'lxc'] as const).map((type) =>
        new GuestRepository(connection).stop({type, vmid: 100, node: 'pve1'}, {overruleShutdown: true}),
      ),
    ),
    ['8.4', '9.2'],
  ))
