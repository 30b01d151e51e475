import {MigrateRepository} from '../../src/repositories/guest/migrate.js'
import {itSendsValidRequests, requestsOf} from './request-recorder.js'

const vm = {vmid: 100, name: 'web', type: 'qemu', node: 'pve1'} as const
const container = {...vm, type: 'lxc'} as const
const request = {
  target: 'pve2',
  restart: true,
  localDisks: true,
  storageMap: 'nas:ceph,local-lvm:ceph',
  bandwidthKib: 1024,
  shutdownSeconds: 60,
}

describe('migration requests', () => {
  itSendsValidRequests(
    requestsOf((connection) => {
      const migrations = new MigrateRepository(connection)
      return [
        migrations.check(vm),
        migrations.migrate(vm, {target: 'pve2'}, false),
        migrations.migrate(vm, request, true),
        migrations.migrate(container, {target: 'pve2'}, false),
        migrations.migrate(container, request, true),
      ]
    }),
  )
  itSendsValidRequests(
    requestsOf((connection) => [new MigrateRepository(connection).check(container)]),
    ['9.2'],
  )
})
