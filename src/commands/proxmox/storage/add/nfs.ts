import {Flags} from '@oclif/core'
import {StorageAddCommand} from '../../../../cli/storage/add-command.js'
import {addFlags, backupFlags, chainFlag, fileFlags, formatFlag, mountFlags} from '../../../../cli/storage/flags.js'

export default class StorageAddNfs extends StorageAddCommand {
  static override summary = 'Add an NFS export as storage.'
  static override description = 'By default, each node mounts the NFS export at /mnt/pve/NAME.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> nas --server nas.lan --export /srv/pve --content images,iso,backup',
    '<%= config.bin %> <%= command.id %> nas --server 192.0.2.20 --export /srv/pve --options vers=4.2,soft --dry-run',
  ]

  static override flags = {
    server: Flags.string({description: 'Hostname or IP address of the server.', helpValue: 'HOST', required: true}),
    export: Flags.string({description: 'Path of the export on the NFS server.', helpValue: 'PATH', required: true}),
    ...mountFlags,
    ...addFlags('nfs'),
    ...fileFlags,
    ...formatFlag,
    ...chainFlag,
    ...backupFlags,
  }

  protected readonly type = 'nfs'
}
