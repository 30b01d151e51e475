import {Args, Flags} from '@oclif/core'
import {loadConfiguration} from '../../config/load-configuration.js'
import {WebPageService} from '../../services/guest/web-pages.js'
import {ShowGuestService, type ShownGuest} from '../../services/overview/show.js'
import {BaseCommand} from '../base-command.js'
import {addressColumns} from '../guest/list-command.js'
import {terminalWidth} from '../output/wrap.js'
import {openWebPage, type WebPage} from '../web-page.js'
import {guestText, paintGuest} from './show-text.js'

/** Describes a guest. Only the machine-readable formats include its raw options. */
export abstract class GuestShowCommand extends BaseCommand {
  static override args = {name: Args.string({description: 'Name or VMID of the guest.', required: true})}
  static override flags = {
    web: Flags.boolean({description: 'Open the guest in the Proxmox VE web UI, and print the address.'}),
  }

  protected override readonly queryKind = 'details'

  override async run(): Promise<ShownGuest | WebPage> {
    const {args, flags} = await this.parse(GuestShowCommand)
    if (flags.web) {
      const pages = await this.use(WebPageService)
      return openWebPage(this, await this.unwrap(pages.guestUrl(this.selectedType, args.name)))
    }

    const {images} = await this.unwrap(loadConfiguration(this.environment))
    const guest = await this.unwrap((await this.use(ShowGuestService)).show(this.selectedType, args.name, images))
    const config = Object.keys(guest.config).map((key) => ({key: `config.${key}`, header: key}))
    const columns = [...addressColumns.map((column) => ({...column, default: true})), ...config]
    const screen = {hints: this.hints, nowMs: this.runtime.now(), width: terminalWidth(this.runtime.stdout)}
    return this.present(guest, {columns, text: guestText(guest, screen), paint: paintGuest, verbatim: true})
  }
}
