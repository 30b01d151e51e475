import {GuestPowerCommand, vmSuspendFlags} from '../../../cli/guest/power-command.js'

export default class VmSuspend extends GuestPowerCommand {
  static override summary = 'Pause VMs, or hibernate them to disk.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    {
      description: 'Hibernate a VM to free its memory on the node',
      command: '<%= config.bin %> <%= command.id %> web --disk',
    },
  ]

  static override flags = vmSuspendFlags

  protected readonly verb = 'suspend'
}
