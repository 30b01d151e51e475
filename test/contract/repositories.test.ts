import {parseUpid} from '../../src/domain/task/upid.js'
import {AccessRepository} from '../../src/repositories/access/access.js'
import {GrantRepository} from '../../src/repositories/access/grants.js'
import {ClusterRepository} from '../../src/repositories/cluster/cluster.js'
import {ConsoleRepository} from '../../src/repositories/guest/console.js'
import {GuestRepository, QemuRepository} from '../../src/repositories/guest/guests.js'
import {NodeRepository} from '../../src/repositories/node/nodes.js'
import {TaskRepository} from '../../src/repositories/node/tasks.js'
import {itSendsValidRequests, requestsOf} from './request-recorder.js'

const vm = {vmid: 100, name: 'web', type: 'qemu', node: 'pve1'} as const
const container = {...vm, type: 'lxc'} as const
const task = parseUpid('UPID:pve1:00000B39:000A4CE3:6B017633:qmclone:100:root@pam!t1:')!

const grant = {path: '/vms/100', type: 'user', subject: 'ann@pve', role: 'PVEVMUser', propagates: true} as const

const everything = requestsOf((connection) => {
  const cluster = new ClusterRepository(connection)
  const guests = new GuestRepository(connection)
  const qemu = new QemuRepository(connection)
  const nodes = new NodeRepository(connection)
  const tasks = new TaskRepository(connection)
  const access = new AccessRepository(connection)
  const grants = new GrantRepository(connection)
  const consoles = new ConsoleRepository(connection)
  const shared = [vm, container].flatMap((guest) => [
    guests.config(guest),
    guests.status(guest),
    guests.start(guest),
    guests.stop(guest),
    guests.shutdown(guest, {timeoutSeconds: 30, force: true}),
    guests.reboot(guest, {timeoutSeconds: 30}),
    guests.delete(guest, {purge: true, unreferencedDisks: true}),
  ])
  return [
    ...shared,
    access.version(),
    consoles.openGuest(vm, 'serial1'),
    consoles.openGuest(vm),
    consoles.openGuest(container),
    consoles.captureScreen(vm),
    consoles.openNode('pve1'),
    access.permissions(),
    access.createToken('root@pam', 'cli', {comment: 'homelab', privilegeSeparation: true}),
    access.deleteToken('root@pam', 'cli'),
    grants.change({...grant, type: 'token', subject: 'root@pam!cli'}, false),
    grants.change(grant, true),
    grants.list(),
    grants.roles(),
    grants.subjects('group'),
    grants.subjects('token'),
    cluster.resources(),
    cluster.resources('vm'),
    cluster.resources('node'),
    cluster.resources('storage'),
    cluster.status(),
    cluster.nextId(),
    cluster.isFree(101),
    cluster.vmidRange(),
    guests.clone(vm, {
      newid: 120,
      name: 'copy',
      full: true,
      target: 'pve2',
      storage: 'nas',
      pool: 'lab',
      description: 'a\nb',
    }),
    qemu.reset(vm),
    qemu.suspend(vm, false),
    qemu.suspend(vm, true),
    qemu.resume(vm),
    nodes.status('pve1'),
    nodes.votes(),
    tasks.status(task),
    tasks.log(task, 5, 0),
    tasks.stop(task),
    tasks.recent(),
    tasks.list('pve1', {
      vmid: 100,
      type: 'qmclone',
      user: 'root',
      since: {at: new Date(1e12)},
      until: {agoMs: 1000},
      source: 'all',
      limit: 10,
    }),
  ]
})

describe('requests of the repositories', () => itSendsValidRequests(everything))
