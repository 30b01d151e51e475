import {Args, Flags} from '@oclif/core'
import type {Failure} from '../../domain/failure.js'
import {guestRef} from '../../domain/guest.js'
import type {IpFamily} from '../../domain/text/ip-address.js'
import {addressFilterFlags, requestFrom} from './addresses.js'
import {BaseCommand} from '../base-command.js'
import {GuestService} from '../../services/lookup/guests.js'
import {AddressService} from '../../services/guest/addresses.js'

/** Prints the IP address of a guest, for use with ssh or curl in scripts. */
export abstract class GuestIpCommand extends BaseCommand {
  static override args = {name: Args.string({description: 'Name or VMID of the guest.', required: true})}
  static override flags = {
    ...addressFilterFlags,
    family: Flags.option({options: ['4', '6'] as const})({
      description: 'Print only IPv4 or only IPv6 addresses. By default, IPv4 is preferred.',
      helpGroup: 'ADDRESS',
    }),
    all: Flags.boolean({description: 'Print all matching IP addresses of the guest, one per line.'}),
    'link-local': Flags.boolean({
      description: 'Include link-local addresses (fe80::/10 and 169.254.0.0/16).',
      helpGroup: 'ADDRESS',
    }),
  }

  protected override readonly queryKind = 'value'

  override async run(): Promise<object> {
    const {args, flags} = await this.parse(GuestIpCommand)
    const request = {
      ...requestFrom(flags),
      ...(flags.family !== undefined && {family: Number(flags.family) as IpFamily}),
      ...(flags['link-local'] && {linkLocal: true}),
    }
    const guests = await this.use(GuestService)
    const addresses = await this.use(AddressService)
    const guest = await this.unwrap(guests.find(this.guestType, args.name))
    if (!flags.all) {
      const {address, insteadOf} = await this.unwrap(addresses.first(guest, request))
      this.explain(insteadOf)
      return this.present({...guestRef(guest), ...address}, {text: address.address})
    }

    const found = await this.unwrap(addresses.find(guest, request))
    this.explain(found.insteadOf)
    return this.present(
      found.addresses.map((address) => ({...guestRef(guest), ...address})),
      {text: found.addresses.map(({address}) => address).join('\n'), empty: 'no address matches'},
    )
  }

  /** Explains where the address comes from, if the guest itself did not report it. */
  private explain(insteadOf: Failure | undefined): void {
    if (insteadOf !== undefined) this.note(`using the address in the configuration: ${insteadOf.message}`)
  }
}
