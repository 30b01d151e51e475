import {GuestActionCommand, guestActionFlags} from '../../../../cli/guest/action-command.js'
import {guestLabel, type Guest} from '../../../../domain/guest.js'
import {CloudInitService} from '../../../../services/guest-config/cloud-init.js'
import type {GuestChange} from '../../../../services/lookup/guests.js'

export default class VmCloudinitRegenerate extends GuestActionCommand {
  static override summary = 'Regenerate the cloud-init drive of VMs.'
  static override description =
    'Regenerate the drive after you change the cloud-init settings of a running VM. Proxmox VE also does so whenever a VM starts. Most guests apply the settings only at boot.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> -l tag=lab',
  ]
  static override flags = guestActionFlags

  protected readonly verb = 'regenerate the cloud-init drive of'
  protected readonly past = 'regenerated'

  protected async plan(guest: Guest) {
    return (await this.use(CloudInitService)).planRegeneration(guest)
  }

  protected override sentence(changed: GuestChange): string {
    return `the cloud-init drive of ${guestLabel(changed)} on ${changed.node} was regenerated`
  }
}
