import {Args} from '@oclif/core'

import {BaseCommand} from '../base-command.js'
import {ipsFlag} from '../flags.js'
import {addressColumns} from './list-command.js'
import type {GuestWithAddresses} from '../../services/guest/addresses.js'
import {ShowGuestService, type ShownGuest} from '../../services/guest/show.js'

/** Shows the status and the configuration of a guest. */
export abstract class GuestShowCommand extends BaseCommand {
  static override args = {name: Args.string({description: 'Name or VMID of the guest.', required: true})}
  static override flags = ipsFlag

  override async run(): Promise<GuestWithAddresses & ShownGuest> {
    const {args, flags} = await this.parse(GuestShowCommand)
    const guest = await this.unwrap((await this.use(ShowGuestService)).show(this.guestType, args.name))
    const config = Object.keys(guest.config).map((key) => ({key: `config.${key}`, header: key}))
    const columns = [...addressColumns.map((column) => ({...column, default: true})), ...config]
    if (!flags.ips) return this.present(guest, {columns})
    const {withAddresses} = await import('./addresses.js')
    const [found = guest] = await withAddresses(this.guestType, [guest], {
      note: (text) => this.note(text),
      pve: await this.pve(),
      signal: this.signal,
    })
    return this.present(found, {columns})
  }
}
