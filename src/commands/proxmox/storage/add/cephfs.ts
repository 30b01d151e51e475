import {Flags} from '@oclif/core'
import {textFlag} from '../../../../cli/flags.js'
import {StorageAddCommand} from '../../../../cli/storage/add-command.js'
import {addFlags, backupFlags, folderFlags, keyringFlag, mountFlags} from '../../../../cli/storage/flags.js'

export default class StorageAddCephfs extends StorageAddCommand {
  static override summary = 'Add a CephFS file system as storage.'
  static override description =
    'CephFS can hold files such as ISO images and backups, but not guest disks. To use an external Ceph cluster, pass --monhost and --keyring-file.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> files --fs-name cephfs --content iso,vztmpl,backup',
    '<%= config.bin %> <%= command.id %> far --monhost 192.0.2.31,192.0.2.32 --username pve --keyring-file ceph.secret',
  ]

  static override flags = {
    'fs-name': textFlag("Name of the CephFS file system. Default: the Ceph cluster's default file system.", 'NAME'),
    subdir: textFlag('Subdirectory of the CephFS file system to mount.', 'PATH'),
    monhost: textFlag('Monitor addresses of an external Ceph cluster.', 'HOST,HOST'),
    username: textFlag('Ceph user name. Default: admin.', 'NAME'),
    fuse: Flags.boolean({description: 'Mount CephFS with FUSE instead of the kernel client.'}),
    ...mountFlags,
    ...addFlags('cephfs'),
    ...keyringFlag,
    ...folderFlags,
    ...backupFlags,
  }

  protected readonly type = 'cephfs'
}
