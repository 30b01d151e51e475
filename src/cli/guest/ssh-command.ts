import {Args, Flags} from '@oclif/core'
import {loadConfiguration} from '../../config/load-configuration.js'
import {hostKeyOptions, type KnownHost} from '../../domain/guest-config/host-keys.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import type {GuestAddress} from '../../domain/guest/address.js'
import {isUserName} from '../../domain/guest/hosts.js'
import {hasRemoteCommand, setsOption, sshArguments} from '../../domain/shell/ssh-command.js'
import {SSH_FAILED} from '../../domain/shell/ssh-messages.js'
import {shellLine} from '../../domain/text/shell-words.js'
import {AddressService} from '../../services/guest/addresses.js'
import {FirstBootWaitService} from '../../services/guest/first-boot-wait.js'
import {HostKeyService} from '../../services/guest/host-keys.js'
import {HostService} from '../../services/guest/hosts.js'
import {SshWaitService, type SshWaitRequest} from '../../services/guest/ssh-wait.js'
import {GuestService} from '../../services/lookup/guests.js'
import type {WaitOptions} from '../../services/operation/wait-options.js'
import {BaseCommand} from '../base-command.js'
import {dryRunFlag, durationFlag} from '../flags.js'
import {execDocument} from '../shell/exec-command.js'
import {jumpFlag, jumpHostOf, probeThrough} from '../shell/jump.js'
import {Ssh} from '../shell/ssh.js'
import {addressFilterFlags, requestFrom} from './addresses.js'
import {KnownHosts} from './known-hosts.js'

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
    ...jumpFlag,
    ...addressFilterFlags,
    ...dryRunFlag,
    wait: Flags.boolean({
      allowNo: true,
      default: true,
      description:
        'Wait for SSH if the guest was started in the last five minutes. A remote command also waits for the first boot of a VM.',
      helpGroup: 'Waiting',
    }),
    timeout: durationFlag({
      description:
        'Maximum time to wait for a guest that is booting. Default: 30m for a first boot; for SSH, until five minutes after the start, or 40s for the port of a container.',
      helpGroup: 'Waiting',
    }),
  }

  override async run() {
    const {argv, flags} = await this.parse(GuestSshCommand)
    const [name = '', ...words] = argv as string[]
    if (flags.user?.startsWith('-')) {
      this.fail('usage', `invalid value for --user: "${flags.user}"`, {hint: 'use a name, e.g. root'})
    }

    const guests = await this.use(GuestService)
    const addresses = await this.use(AddressService)
    const guest = await this.unwrap(guests.find(this.selectedType, name))
    // ssh takes the first user that it is given, so a default would override one after `--`.
    const user = flags.user ?? (setsOption(words, 'User') ? '' : await this.defaultUser(guest))
    const hasOwnProxy = setsOption(words, 'ProxyJump') || setsOption(words, 'ProxyCommand')
    const jump = this.unwrap(await jumpHostOf(this, hasOwnProxy ? false : flags.jump))
    const targetAt = (host: string) => ({host, ...(user !== '' && {user}), ...(jump && {jump})})
    const userOptions = {batch: this.globals['no-input'], more: words}
    const ssh = new Ssh(this.runtime, await this.pve())
    const boot = await this.use(SshWaitService)
    const hasCommand = hasRemoteCommand(words)
    const request: SshWaitRequest = {
      filter: {...requestFrom(flags), isAgentOptional: true},
      prefersAgent: hasCommand,
      untilDeadline: flags.timeout !== undefined,
      endpointOf: (host) => ssh.endpointOf(targetAt(host), userOptions),
      jumpProbe: jump && probeThrough(this, jump),
    }
    if (flags.wait && !flags['dry-run']) {
      const waitOptions = this.waitOptions(flags)
      await this.unwrap(boot.wait(guest, request, waitOptions))
      await this.awaitFirstBoot(guest, hasCommand, waitOptions)
      this.progress.stop()
    }

    const {address, insteadOf} = await this.unwrap(addresses.first(guest, request.filter))
    if (insteadOf !== undefined) this.note(`using the address in the configuration: ${insteadOf.message}`)

    const target = targetAt(address.address)
    const hostKeys = new HostKeyService(await this.pve(), (await this.settings()).ssh)
    if (jump !== undefined) await this.unwrap(hostKeys.checkJumpTarget(guestLabel(guest), target.host))

    const known = await this.knownHost(hostKeys, guest, address, words)
    const config = known === undefined ? {} : hostKeyOptions(known, await ssh.effectiveSettings(target, userOptions))
    const options = {...userOptions, config}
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
    const cause =
      end.exitCode === SSH_FAILED ? await boot.diagnose(guest, target.host, request, this.signal) : undefined
    if (cause !== undefined) await this.warning(cause)

    this.endWith(end.exitCode)
    return this.present({...execDocument(guest, end), address}, {text: ''})
  }

  /** Holds back a remote command while cloud-init runs. A shell only gets a note. */
  private async awaitFirstBoot(guest: Guest, hasCommand: boolean, options: WaitOptions): Promise<void> {
    const firstBoot = await this.use(FirstBootWaitService)
    if (!(await firstBoot.isRunning(guest, options))) return

    this.progress.stop()
    this.note(`cloud-init is still running in ${guestLabel(guest)}; a first boot may lock the package manager`)
    if (!hasCommand) return

    this.note('waiting for it to finish; --no-wait skips the wait, and "vm create --no-upgrade" the package upgrade')
    await this.unwrap(firstBoot.wait(guest, options))
  }

  /** Refreshes the guest's stored host keys. Returns undefined to leave the check to the user's own files. */
  private async knownHost(
    hostKeys: HostKeyService,
    guest: Guest,
    address: GuestAddress,
    words: readonly string[],
  ): Promise<KnownHost | undefined> {
    // Our alias and our file only work together.
    if (setsOption(words, 'HostKeyAlias') || setsOption(words, 'UserKnownHostsFile')) return undefined

    const {endpoints} = await this.settings()
    const keys = await this.unwrap(hostKeys.read(guest, address))
    if (this.signal.aborted) this.fail('interrupted', 'interrupted')
    if ('doubt' in keys) {
      await this.warning(`${guestLabel(guest)}: ${keys.doubt}`)
      return undefined
    }

    const known = new KnownHosts(this.environment, endpoints).update(keys)
    if (known.isErr()) await this.warning(known.error.message)
    return known.unwrapOr(undefined)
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
