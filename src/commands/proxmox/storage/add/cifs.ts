import {Flags} from '@oclif/core'
import {textFlag} from '../../../../cli/flags.js'
import {StorageAddCommand} from '../../../../cli/storage/add-command.js'
import {
  addFlags,
  backupFlags,
  chainFlag,
  fileFlags,
  formatFlag,
  mountFlags,
  passwordFlags,
} from '../../../../cli/storage/flags.js'
import type {StorageValues} from '../../../../domain/storage/new-storage.js'

export default class StorageAddCifs extends StorageAddCommand {
  static override summary = 'Add an SMB/CIFS share as storage.'
  static override description =
    'If you set --username, the command prompts for the password of the SMB share. In scripts, pass the password with --password-stdin or --password-file. Without --username, the nodes connect to the share anonymously.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> media --server nas.lan --share media --content iso',
    'pass show nas | <%= config.bin %> <%= command.id %> media --server nas.lan --share pve --username pve --password-stdin --content backup',
  ]

  static override flags = {
    server: Flags.string({description: 'Hostname or IP address of the server.', helpValue: 'HOST', required: true}),
    share: Flags.string({description: 'Name of the SMB share.', helpValue: 'NAME', required: true}),
    username: textFlag('User name for the SMB share.', 'USER'),
    domain: Flags.string({
      description: 'Windows domain or workgroup of the user.',
      helpValue: 'DOMAIN',
      dependsOn: ['username'],
    }),
    subdir: textFlag('Subdirectory of the SMB share to mount.', 'PATH'),
    smbversion: Flags.string({
      description: 'SMB protocol version. Default: the newest version that both the node and the server support.',
      options: ['default', '2.0', '2.1', '3', '3.0', '3.11'],
    }),
    ...mountFlags,
    ...addFlags('cifs'),
    ...passwordFlags,
    ...fileFlags,
    ...formatFlag,
    ...chainFlag,
    ...backupFlags,
  }

  protected readonly type = 'cifs'

  protected override passwordQuestion({username}: StorageValues): string | undefined {
    return username === undefined ? undefined : `Password of ${String(username)}`
  }
}
