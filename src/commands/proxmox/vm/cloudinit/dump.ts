import {Args} from '@oclif/core'
import {BaseCommand} from '../../../../cli/base-command.js'
import {CloudInitService} from '../../../../services/guest-config/cloud-init.js'
import {GuestService} from '../../../../services/lookup/guests.js'

const PARTS = ['user', 'network', 'meta'] as const

export default class VmCloudinitDump extends BaseCommand {
  static override summary = 'Print the cloud-init data that Proxmox VE generates for a VM.'
  static override description =
    'The printed cloud-init data does not include custom files set with --cicustom. Cloud-init passwords are shown as hashes.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web user',
    '<%= config.bin %> <%= command.id %> web network > network-config.yml',
  ]
  static override args = {
    name: Args.string({description: 'Name or VMID of the guest.', required: true}),
    part: Args.string({description: 'Section of the cloud-init data to print.', options: PARTS, required: true}),
  }

  override async run() {
    const {args} = await this.parse(VmCloudinitDump)
    const guests = await this.use(GuestService)
    const vm = await this.unwrap(guests.find('qemu', args.name))
    const part = PARTS.find((known) => known === args.part) ?? 'user'
    const text = await this.unwrap((await this.use(CloudInitService)).dump(vm, part))
    return this.present({vmid: vm.vmid, part, text}, {text, verbatim: true})
  }
}
