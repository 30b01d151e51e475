import {Flags} from '@oclif/core'
import {textFlag} from '../../../../cli/flags.js'
import {StorageAddCommand} from '../../../../cli/storage/add-command.js'
import {addFlags, keyringFlag} from '../../../../cli/storage/flags.js'

export default class StorageAddRbd extends StorageAddCommand {
  static override summary = 'Add a Ceph RBD pool as storage for guest disks.'
  static override description = 'To use an external Ceph cluster, pass --monhost and --keyring-file.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> vms --pool vms --krbd',
    '<%= config.bin %> <%= command.id %> far --monhost 192.0.2.31,192.0.2.32 --pool vms --username pve --keyring-file ceph.client.pve.keyring',
  ]

  static override flags = {
    pool: textFlag('Name of the Ceph pool. Default: rbd.', 'POOL'),
    'data-pool': textFlag('Erasure-coded Ceph pool to store the disk data in.', 'POOL'),
    namespace: textFlag('RBD namespace in the Ceph pool.', 'NAME'),
    monhost: textFlag('Monitor addresses of an external Ceph cluster.', 'HOST,HOST'),
    username: textFlag('Ceph user name. Default: admin.', 'NAME'),
    krbd: Flags.boolean({description: 'Access VM disks through the kernel RBD driver, which containers always use.'}),
    ...addFlags('rbd'),
    ...keyringFlag,
  }

  protected readonly type = 'rbd'
}
