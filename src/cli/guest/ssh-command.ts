import {Args, Flags} from '@oclif/core'
import {shellLine} from '../../domain/text/shell-words.js'
import {sshArguments} from '../../domain/shell/ssh-command.js'
import {addressFilterFlags, requestFrom} from './addresses.js'
import {BaseCommand} from '../base-command.js'
import {Ssh} from '../shell/ssh.js'
import {dryRunFlag} from '../flags.js'
import {execDocument} from '../shell/exec-command.js'
import {GuestService} from '../../services/lookup/guests.js'
import {AddressService} from '../../services/guest/addresses.js'

/** Connects to a guest with the user's own OpenSSH. */
export abstract class GuestSshCommand extends BaseCommand {
  static override strict = false
  static override args = {
    name: Args.string({description: 'Name or VMID of the guest.', required: true}),
  }

  static override flags = {
    user: Flags.string({
      char: 'u',
      description: 'User to log in as. Default: the user in your SSH configuration.',
      helpValue: 'NAME',
    }),
    ...addressFilterFlags,
    ...dryRunFlag,
  }

  override async run(): Promise<object> {
    const {argv, flags} = await this.parse(GuestSshCommand)
    const [name = '', ...words] = argv as string[]
    const {user} = flags
    if (user?.startsWith('-'))
      this.fail('usage', `invalid value for --user: "${user}"`, {hint: 'use a name, e.g. root'})
    const guests = await this.use(GuestService)
    const addresses = await this.use(AddressService)
    const guest = await this.unwrap(guests.find(this.guestType, name))
    const {address, insteadOf} = await this.unwrap(addresses.first(guest, requestFrom(flags)))
    if (insteadOf !== undefined) this.note(`using the address in the configuration: ${insteadOf.message}`)
    const target = {host: address.address, ...(user !== undefined && {user})}
    const options = {batch: this.globals['no-input'], more: words}
    if (flags['dry-run']) {
      const command = ['ssh', ...sshArguments(target, options)]
      return this.present(
        {dryRun: true, vmid: guest.vmid, address, command},
        {text: shellLine(command), verbatim: true},
      )
    }

    const shown = this.format === 'table'
    const end = await this.unwrap(
      new Ssh(this.runtime, await this.pve()).run(target, {
        ...options,
        stdin: 'pass',
        stdout: shown ? 'pass' : 'keep',
        stderr: shown ? 'pass' : 'keep',
        signal: this.signal,
      }),
    )
    this.endWith(end.exitCode)
    return this.present({...execDocument(guest, end), address}, {text: ''})
  }
}
