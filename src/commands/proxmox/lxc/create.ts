import {Args} from '@oclif/core'
import {containerFlags} from '../../../cli/create/container-options.js'
import {readContainerCreate} from '../../../cli/create/container.js'
import {GuestCreateCommand, type GuestCreateOutput} from '../../../cli/create/create-command.js'
import type {GuestArgs} from '../../../cli/create/guest-options.js'
import type {GuestBatches} from '../../../cli/create/read.js'
import {connectSetupScript} from '../../../cli/create/setup-script.js'
import {readUserData} from '../../../cli/create/user-data-flag.js'
import {withVariables} from '../../../cli/guest-config/variable-flags.js'
import type {FlagValues} from '../../../cli/list-command.js'
import {parseUserScript} from '../../../domain/guest-config/user-data.js'
import {CONTAINERS} from '../../../services/create/container.js'
import type {ContainerCreateRequest} from '../../../services/create/request.js'

export default class LxcCreate extends GuestCreateCommand {
  static override summary = 'Create a container from a template or an OCI image.'
  static override description = `TEMPLATE is usually the start of a template file name. For example, debian-12 selects the newest match, such as debian-12-standard_12.7-1_amd64.tar.zst. You can also pass a full file name or a volume ID. If no storage has the template, it is downloaded from the catalog.

By default, the container is unprivileged and has 512 MiB of memory and an 8 GiB disk. The default network interface is on vmbr0 and uses DHCP. Without another key, root gets your default SSH public key.

To clone a container that was converted to a template, pass its name or VMID as TEMPLATE. A clone keeps the template's settings unless you override them, and --mount adds to its mount points. The first --net changes net0, the second changes or adds net1, and so on.

The settings of a new guest come from these sources, highest priority first: flags, the guest file (-f), the machine class (--class), then the per-node and finally the general defaults in your config file.`
  static override args = {
    name: Args.string({
      description: 'Name of the new container, unless --file sets it.',
      required: false,
    }),
    template: Args.string({
      description: 'Template file or template container to create the container from.',
      required: false,
    }),
  }

  static override examples = [
    '<%= config.bin %> <%= command.id %> cache debian-12 --storage local-lvm --start',
    '<%= config.bin %> <%= command.id %> dns debian-12 --node pve2 --ip 192.0.2.53/24 --gateway 192.0.2.1 --dns 192.0.2.1',
    '<%= config.bin %> <%= command.id %> files debian-12 --memory 2GiB --mount nas:200GiB,mp=/srv/files',
    {
      description: 'Download the template and add your SSH key',
      command: '<%= config.bin %> <%= command.id %> cache alpine-3.20 --ssh-key ~/.ssh/id_ed25519.pub',
    },
    {
      description: 'Create a container from an OCI image (Proxmox VE 9.1 or later)',
      command: '<%= config.bin %> <%= command.id %> web --oci docker.io/library/nginx:1.27',
    },
    {
      description: 'Pass a password from your environment to an OCI image',
      command: '<%= config.bin %> <%= command.id %> postgres --oci postgres:17 --env POSTGRES_PASSWORD',
    },
    {
      description: 'Clone a template container and wait for its IP address',
      command: '<%= config.bin %> <%= command.id %> web web-base --start --wait-for ip4',
    },
    {
      description: 'Create three containers, spread across the nodes',
      command: '<%= config.bin %> <%= command.id %> runner debian-12 --count 3 --start',
    },
    '<%= config.bin %> <%= command.id %> -f dns.yaml --memory 1GiB',
    {
      description: 'Read the root password from a password manager',
      command: 'pass show dns | <%= config.bin %> <%= command.id %> dns debian-12 --password-stdin',
    },
    {
      description: 'Preview the container without creating it',
      command: '<%= config.bin %> <%= command.id %> dns debian-12 --dry-run',
    },
    {
      description: 'Print the equivalent Proxmox VE commands without running them',
      command: '<%= config.bin %> <%= command.id %> dns debian-12 --print-native',
    },
  ]

  static override flags = containerFlags

  async run(): Promise<GuestCreateOutput> {
    const {args, flags} = await this.parse(LxcCreate)
    const requested = await this.readRequests(args, flags)

    const {plans} = await this.plan(CONTAINERS, requested, flags)

    return this.apply(this.unwrap(plans), requested, flags)
  }

  private async readRequests(
    args: GuestArgs,
    flags: FlagValues<typeof containerFlags>,
  ): Promise<GuestBatches<ContainerCreateRequest>> {
    // The errors for a wrong name or template would print the value, which may be a password.
    if ([args.name, args.template].some((word = '') => /^\w+=/.test(word) && !word.startsWith('vmid='))) {
      this.fail('usage', 'unexpected KEY=VALUE argument', {
        hint: 'Put --env before each variable, and --set before each option',
      })
    }

    const set = await this.unwrap(withVariables(this, flags.set ?? [], flags))
    const requested = await this.unwrap(readContainerCreate(args, {...flags, set}, await this.settings(), this.input))

    const userData = await this.unwrap(readUserData(flags, this.runtime, parseUserScript))
    if (userData === undefined) return this.completeRequests(CONTAINERS, requested, flags)

    const setupScript = await connectSetupScript(this, userData, this.environment)
    const batches = requested.batches.map((batch) => ({
      ...batch,
      request: {...batch.request, start: true, setupScript},
    }))
    return this.completeRequests(CONTAINERS, {...requested, batches}, flags)
  }
}
