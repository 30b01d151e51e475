import {Flags} from '@oclif/core'
import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {guestRef, type Guest, type GuestRef} from '../../domain/guest.js'
import type {GuestAddress} from '../../domain/guest/address.js'
import type {IpFamily} from '../../domain/text/ip-address.js'
import {AddressService, type AddressRequest} from '../../services/guest/addresses.js'
import {selectorFlags} from '../flags.js'
import type {Column} from '../output/columns.js'
import {addressFilterFlags, requestFrom} from './addresses.js'
import {GuestRowsCommand} from './rows-command.js'

type NamedAddress = GuestAddress & GuestRef

/** Prints the IP address of a guest, for use with ssh or curl in scripts, or a table for several guests. */
export abstract class GuestIpCommand extends GuestRowsCommand<GuestAddress, NamedAddress | NamedAddress[]> {
  static override flags = {
    ...selectorFlags,
    ...addressFilterFlags,
    family: Flags.option({options: ['4', '6'] as const})({
      description: 'Print only IPv4 or only IPv6 addresses. By default, IPv4 is preferred.',
      helpGroup: 'ADDRESS',
    }),
    all: Flags.boolean({
      description:
        'With names or -l, print all matching IP addresses of each guest. Otherwise, select all running guests.',
    }),
    'link-local': Flags.boolean({
      description: 'Include link-local addresses (fe80::/10 and 169.254.0.0/16).',
      helpGroup: 'ADDRESS',
    }),
  }

  protected override readonly skipsStopped = true
  protected readonly noun = 'addresses'
  protected readonly columns: readonly Column<GuestAddress>[] = [
    {key: 'address', whole: true},
    {key: 'interface'},
    {key: 'source'},
    {key: 'family', default: false},
    {key: 'prefixLength', default: false},
    {key: 'mac', default: false},
    {key: 'net', default: false},
  ]

  private request: AddressRequest = {}
  private wantsAllAddresses = false

  override async run() {
    const {argv, flags} = await this.parse(GuestIpCommand)
    this.request = {
      ...requestFrom(flags),
      ...(flags.family !== undefined && {family: Number(flags.family) as IpFamily}),
      ...(flags['link-local'] && {linkLocal: true}),
    }
    this.wantsAllAddresses = flags.all && (argv.length > 0 || flags.selector !== undefined)
    return this.presentGuests(argv as string[], {...flags, all: flags.all && !this.wantsAllAddresses})
  }

  protected async rowsOf(guest: Guest): Promise<Result<readonly GuestAddress[], Failure>> {
    const service = await this.use(AddressService)
    const found = this.wantsAllAddresses
      ? service.find(guest, this.request)
      : service.first(guest, this.request).map(({address, insteadOf}) => ({addresses: [address], insteadOf}))
    return found.map(({addresses, insteadOf}) => {
      this.explain(insteadOf)
      return addresses
    })
  }

  protected override async presentGuest(guest: Guest) {
    const addresses = await this.unwrap(this.rowsOf(guest))
    const rows = addresses.map((address) => ({...guestRef(guest), ...address}))
    const text = addresses.map(({address}) => address).join('\n')
    return this.present(this.wantsAllAddresses ? rows : rows[0]!, {text, empty: 'no address matches'})
  }

  /** Explains where the address comes from, if the guest itself did not report it. */
  private explain(insteadOf: Failure | undefined): void {
    if (insteadOf !== undefined) this.note(`using the address in the configuration: ${insteadOf.message}`)
  }
}
