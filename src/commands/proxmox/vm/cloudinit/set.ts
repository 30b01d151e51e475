import type {AccessFlags} from '../../../../cli/create/access-flags.js'
import {cloudInitFlags, readCloudInit, type CloudInitRequest} from '../../../../cli/create/cloud-init-flags.js'
import {duplicateAddressFlag} from '../../../../cli/flags.js'
import {changedSentence, plannedSentence} from '../../../../cli/guest-config/change-text.js'
import {GuestActionCommand, guestActionFlags, type GuestActionFlags} from '../../../../cli/guest/action-command.js'
import {staticAddresses} from '../../../../domain/guest-config/cloud-init.js'
import {checkSingleOwner} from '../../../../domain/guest-config/static-addresses.js'
import type {Guest} from '../../../../domain/guest.js'
import type {Prose} from '../../../../domain/text/advice.js'
import {CloudInitService} from '../../../../services/guest-config/cloud-init.js'
import type {ConfigChange, ConfigPreview} from '../../../../services/guest-config/config.js'

type SetFlags = AccessFlags & GuestActionFlags & {readonly 'allow-duplicate'?: boolean}

const replacingKeyFlags = {
  'ssh-key': {
    ...cloudInitFlags['ssh-key'],
    description: 'Replace all SSH keys with the public keys in this file, or - to read them from stdin; repeatable.',
  },
  'ssh-key-agent': {
    ...cloudInitFlags['ssh-key-agent'],
    description: 'Replace all SSH keys with the public keys from your SSH agent.',
  },
  'ssh-key-url': {
    ...cloudInitFlags['ssh-key-url'],
    description:
      'Replace all SSH keys with those from GitHub (gh:USER), GitLab (gl:USER), Launchpad (lp:USER) or an HTTPS URL; repeatable.',
  },
}

export default class VmCloudinitSet extends GuestActionCommand<SetFlags, ConfigChange, ConfigPreview> {
  static override summary = 'Set the cloud-init user, SSH keys, password or network of VMs.'
  static override description = `Only the settings that you pass are changed. The --ssh-key flag replaces all SSH keys in the cloud-init settings. If you change the IP address, the gateway is kept as long as it is in the new subnet.

After changing the cloud-init settings of a running VM, run "vm cloudinit regenerate". Most guests apply cloud-init settings only at boot.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web --user admin --ssh-key ~/.ssh/id_ed25519.pub',
    '<%= config.bin %> <%= command.id %> web --ip 192.0.2.5/24 --gateway 192.0.2.1 --dns 192.0.2.53 --search lab.example',
    '<%= config.bin %> <%= command.id %> web --ip net0=192.0.2.5/24,gw=192.0.2.1 --ip net1=dhcp --ip6 auto',
    'pass show web | <%= config.bin %> <%= command.id %> web --password-stdin',
    '<%= config.bin %> <%= command.id %> -l tag=lab --ssh-key-agent --ssh-key-url gh:octocat',
    '<%= config.bin %> <%= command.id %> web --cicustom user=local:snippets/web.yml --no-upgrade',
  ]
  static override flags = {...guestActionFlags, ...cloudInitFlags, ...replacingKeyFlags, ...duplicateAddressFlag}

  protected readonly verb = 'set cloud-init of'
  protected readonly past = 'set'
  #service!: CloudInitService
  #wish!: CloudInitRequest
  #allowDuplicate = false

  protected override async prepare(guests: readonly Guest[], flags: SetFlags): Promise<void> {
    const {prompt, runtime, signal} = this
    this.#service = await this.use(CloudInitService)
    this.#wish = await this.unwrap(readCloudInit(flags, {prompt, runtime, signal}))
    await this.unwrap(this.#service.check(this.#wish.spec, this.#wish.password))
    this.#allowDuplicate = flags['allow-duplicate'] === true
    if (!this.#allowDuplicate) this.unwrap(checkSingleOwner(staticAddresses(this.#wish.spec), guests))
  }

  protected async plan(guest: Guest) {
    return this.#service.plan(guest, this.#wish.spec, this.#wish.password, this.#allowDuplicate)
  }

  protected override planned(guest: Guest, preview: ConfigPreview): string {
    return plannedSentence(guest, preview, this.verb)
  }

  protected override sentence(changed: ConfigChange): Prose {
    return changedSentence(changed, this.past)
  }
}
