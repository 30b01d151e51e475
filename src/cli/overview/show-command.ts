import {Args, Flags} from '@oclif/core'

import {BaseCommand} from '../base-command.js'
import {addressColumns} from '../guest/list-command.js'
import {guestText} from './show-text.js'
import {loadConfiguration} from '../../config/load-configuration.js'
import {ShowGuestService, type ShownGuest} from '../../services/overview/show.js'

/** Describes a guest. Only the machine-readable formats include its raw options. */
export abstract class GuestShowCommand extends BaseCommand {
  static override args = {name: Args.string({description: 'Name or VMID of the guest.', required: true})}
  // Accepted because `list` has it.
  static override flags = {ips: Flags.boolean({description: 'Addresses are always shown.', hidden: true})}

  override async run(): Promise<ShownGuest> {
    const {args} = await this.parse(GuestShowCommand)
    const {images} = await this.unwrap(loadConfiguration(this.environment))
    const guest = await this.unwrap((await this.use(ShowGuestService)).show(this.guestType, args.name, images))
    const config = Object.keys(guest.config).map((key) => ({key: `config.${key}`, header: key}))
    const columns = [...addressColumns.map((column) => ({...column, default: true})), ...config]
    return this.present(guest, {columns, text: guestText(guest), verbatim: true})
  }
}
