import {Flags} from '@oclif/core'
import {GuestPowerCommand, powerFlags} from '../../../cli/guest/power-command.js'

export default class VmSuspend extends GuestPowerCommand {
  static override summary = 'Pause VMs, or hibernate them to disk.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    {
      description: 'Hibernate a VM to free its memory on the node',
      command: '<%= config.bin %> <%= command.id %> web --disk',
    },
  ]

  static override flags = {
    ...powerFlags,
    disk: Flags.boolean({
      description: `Hibernate: save the VM's memory to disk and stop the VM. Use "vm resume" or "vm start" to wake the VM.`,
    }),
  }
}
