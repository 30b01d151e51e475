import {Args} from '@oclif/core'
import {BaseCommand} from '../../../../cli/base-command.js'
import {listFlags} from '../../../../cli/flags.js'
import {guestLabel} from '../../../../domain/guest.js'
import {CloudInitService} from '../../../../services/guest-config/cloud-init.js'
import {GuestService} from '../../../../services/lookup/guests.js'

export default class VmCloudinitShow extends BaseCommand {
  static override summary = "Show a VM's cloud-init settings."
  static override description =
    'The PENDING column shows changes that are not on the cloud-init drive yet. Run "vm cloudinit regenerate" to write them. Proxmox VE does not report IP address changes as pending.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    "<%= config.bin %> <%= command.id %> web --jq '.values.sshkeys'",
  ]
  static override args = {name: Args.string({description: 'Name or VMID of the guest.', required: true})}
  static override flags = listFlags

  protected override readonly queryKind = 'details'

  override async run() {
    const {args} = await this.parse(VmCloudinitShow)
    const guests = await this.use(GuestService)
    const vm = await this.unwrap(guests.find('qemu', args.name))
    const {drive, guest, pending, values} = await this.unwrap((await this.use(CloudInitService)).show(vm))
    if (drive === undefined) this.note(`${guestLabel(guest)} has no cloud-init drive: these settings have no effect`)

    const waiting = new Map(pending.map((value) => [value.key, value]))
    const keys = [...new Set([...Object.keys(values), ...waiting.keys()])]
    const rows = keys.map((key) => {
      const late = waiting.get(key)
      const value = late === undefined ? values[key] : late.value
      return {
        key,
        ...(value !== undefined && {value}),
        ...(late !== undefined && {pending: late.deleted ? '(deleted)' : late.pending}),
      }
    })
    const {vmid, name, node} = guest
    return this.present(
      {vmid, ...(name !== undefined && {name}), node, ...(drive !== undefined && {drive}), values, pending},
      {rows, columns: [{key: 'key'}, {key: 'value'}, {key: 'pending'}]},
    )
  }
}
