import {Args, Flags} from '@oclif/core'
import {loadConfiguration} from '../../config/load-configuration.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {isUserName} from '../../domain/guest/hosts.js'
import {shellLine} from '../../domain/text/shell-words.js'
import {setsUser, sshArguments} from '../../domain/shell/ssh-command.js'
import {addressFilterFlags, requestFrom} from './addresses.js'
import {BaseCommand} from '../base-command.js'
import {Ssh} from '../shell/ssh.js'
import {dryRunFlag, durationFlag} from '../flags.js'
import {execDocument} from '../shell/exec-command.js'
import {GuestService} from '../../services/lookup/guests.js'
import {AddressService} from '../../services/guest/addresses.js'
import {HostService} from '../../services/guest/hosts.js'
import {SshWaitService} from '../../services/guest/ssh-wait.js'

/** Connects to a guest with the user's own OpenSSH. */
export abstract class GuestSshCommand extends BaseCommand {
  static override strict = false
  static override args = {
    name: Args.string({description: 'Name or VMID of the guest.', required: true}),
  }

  static override flags = {
    user: Flags.string({
      char: 'u',
      description:
        "User to log in as, or '' for the user in your SSH configuration. Default: the cloud-init user of a VM or the default user of its image, and root for a container.",
      helpValue: 'NAME',
    }),
    ...addressFilterFlags,
    ...dryRunFlag,
    wait: Flags.boolean({
      allowNo: true,
      default: true,
      description: 'Wait for SSH if the guest was started in the last five minutes.',
      helpGroup: 'Waiting',
    }),
    timeout: durationFlag({
      description: 'Maximum time to wait for a guest that is booting. Default: until five minutes after its start.',
      helpGroup: 'Waiting',
    }),
  }

  override async run(): Promise<object> {
    const {argv, flags} = await this.parse(GuestSshCommand)
    const [name = '', ...words] = argv as string[]
    if (flags.user?.startsWith('-'))
      this.fail('usage', `invalid value for --user: "${flags.user}"`, {hint: 'use a name, e.g. root'})
    const guests = await this.use(GuestService)
    const addresses = await this.use(AddressService)
    const guest = await this.unwrap(guests.find(this.guestType, name))
    // ssh takes the first user that it is given, so a default would override one after `--`.
    const user = flags.user ?? (setsUser(words) ? '' : await this.defaultUser(guest))
    const targetAt = (host: string) => ({host, ...(user !== '' && {user})})
    const options = {batch: this.globals['no-input'], more: words}
    const ssh = new Ssh(this.runtime, await this.pve())
    if (flags.wait && !flags['dry-run']) {
      const boot = await this.use(SshWaitService)
      const request = {
        filter: requestFrom(flags),
        untilDeadline: flags.timeout !== undefined,
        endpointOf: (host: string) => ssh.endpointOf(targetAt(host), options),
      }
      await this.unwrap(boot.wait(guest, request, this.waitOptions(flags)))
      this.progress.stop()
    }

    const {address, insteadOf} = await this.unwrap(addresses.first(guest, requestFrom(flags)))
    if (insteadOf !== undefined) this.note(`using the address in the configuration: ${insteadOf.message}`)
    const target = targetAt(address.address)
    if (flags['dry-run']) {
      const command = ['ssh', ...sshArguments(target, options)]
      return this.present(
        {dryRun: true, vmid: guest.vmid, address, command},
        {text: shellLine(command), verbatim: true},
      )
    }

    const shown = this.format === 'table'
    const end = await this.unwrap(
      ssh.run(target, {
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

  /** The user that `ssh-config` has for the guest; empty to let ssh choose. */
  private async defaultUser(guest: Guest): Promise<string> {
    const {images} = await this.unwrap(loadConfiguration(this.environment))
    const user = await this.unwrap((await this.use(HostService)).userOf(guest, images))
    if (user === undefined) return ''
    if (isUserName(user)) return user
    await this.warning(`${guestLabel(guest)}: ignored its invalid cloud-init user`)
    return ''
  }
}
