import {Secret} from '../../src/domain/text/secret.js'
import {ConfigRepository} from '../../src/repositories/guest/config.js'
import {GuestRepository} from '../../src/repositories/guest/guests.js'
import {itSendsValidRequests, requestsOf} from './request-recorder.js'

const vm = {vmid: 100, name: 'web', type: 'qemu', node: 'pve1'} as const
const container = {...vm, type: 'lxc'} as const
const digest = 'a'.repeat(40)

describe('requests for configurations', () => {
  itSendsValidRequests(
    requestsOf((connection) => {
      const configs = new ConfigRepository(connection)
      const guests = new GuestRepository(connection)
      return [
        ...[vm, container].flatMap((guest) => [
          guests.config(guest, {current: true}),
          guests.config(guest, {snapshot: 'before-upgrade'}),
          configs.pending(guest),
          configs.change(
            guest,
            'configure',
            {memory: '2048', onboot: '1', delete: 'description,cores', revert: 'tags,net0', digest},
            {inTask: false},
          ),
        ]),
        configs.change(
          vm,
          'configure',
          {
            sshkeys: 'ssh-rsa%20AAAA%0Assh-rsa%20BBBB',
            ipconfig0: 'ip=192.0.2.5/24,gw=192.0.2.1',
            cipassword: new Secret('Sesame'),
          },
          {inTask: false},
        ),
        configs.change(vm, 'configure', {scsi1: 'local-lvm:8', delete: 'unused0', digest}),
        configs.change(vm, 'unlock', {delete: 'lock', skiplock: true}, {inTask: false}),
        configs.cloudInit(vm),
        configs.regenerate(vm),
        configs.dump(vm, 'user'),
        configs.dump(vm, 'network'),
        configs.dump(vm, 'meta'),
      ]
    }),
  )
})
