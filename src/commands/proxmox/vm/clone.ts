import {Flags} from '@oclif/core'
import {GuestCloneCommand} from '../../../cli/create/clone-command.js'

export default class VmClone extends GuestCloneCommand {
  static override summary = 'Clone a VM or template.'
  static override description = `By default, the clone gets a full copy of the disks. You can clone a VM while it is running. When you clone a template, you can pass --linked to share its disks instead.

To clone a template and change its settings in one step, use "vm create".`

  static override examples = [
    '<%= config.bin %> <%= command.id %> web web-test',
    '<%= config.bin %> <%= command.id %> web web-before --snapshot before-upgrade',
    '<%= config.bin %> <%= command.id %> ubuntu-22.04 runner-1 --linked',
    '<%= config.bin %> <%= command.id %> git git-copy --node pve1 --storage nas --pool lab',
    {
      description: 'Print the equivalent qm command without running it',
      command: '<%= config.bin %> <%= command.id %> web copy --print-native',
    },
  ]

  static override flags = {
    ...GuestCloneCommand.flags,
    'disk-format': Flags.option({
      aliases: ['format'],
      description: 'Disk format on file-based storage. Default: qcow2 if you set --storage.',
      exclusive: ['linked'],
      options: ['raw', 'qcow2', 'vmdk'] as const,
    })(),
  }
}
