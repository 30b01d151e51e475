import {Args} from '@oclif/core'
import {GuestCreateCommand, type GuestCreateOutput, type NewOrExistingPlan} from '../../../cli/create/create-command.js'
import type {GuestArgs} from '../../../cli/create/guest-options.js'
import type {GuestBatches} from '../../../cli/create/read.js'
import {vmFlags} from '../../../cli/create/vm-options.js'
import {readVmCreate} from '../../../cli/create/vm.js'
import type {FlagValues} from '../../../cli/list-command.js'
import type {TemplateBuildOutput} from '../../../cli/template/on-demand.js'
import type {VmCreateRequest} from '../../../services/create/request.js'
import {VMS} from '../../../services/create/vm.js'

type VmFlags = FlagValues<typeof vmFlags>

export default class VmCreate extends GuestCreateCommand {
  static override summary = 'Create a VM from a template, an ISO image or a cloud image.'
  static override description = `Choose one source for the VM: a TEMPLATE to clone, --iso for an installer, --image for a cloud image, or --empty for a blank disk. By default, the VM gets a free VMID and is placed on the node with the most free memory.

If no template has the name, but "template catalog" has an image with that name, the template is built first.

A clone keeps the template's settings unless you override them, and --disk adds to its disks. The first --net changes net0, the second changes or adds net1, and so on.

A cloud-init VM without network settings uses DHCP. Without another key, it gets your default SSH public key.

A VM that is not cloned gets defaults for modern Linux:
- machine type q35 with 2 x86-64-v2-AES cores and 2 GiB of memory
- a 32 GiB disk on a virtio-scsi-single controller
- a VirtIO network interface on vmbr0
- a serial console, if you use --image
- no guest agent, unless you pass --agent

Windows VMs get their own hardware defaults, based on --os-type or the ISO file name. Windows 11 gets UEFI, a TPM, 4 GiB of memory and a 64 GiB disk. If the node has the driver ISO virtio-win.iso, it is attached as a second CD-ROM drive. Otherwise, the VM gets disk and network hardware that Windows supports natively.

The settings of a new guest come from these sources, highest priority first: flags, the guest file (-f), the machine class (--class), then the per-node and finally the general defaults in your config file.`

  static override args = {
    name: Args.string({
      description: 'Name of the new VM, unless --file sets it.',
      required: false,
    }),
    template: Args.string({description: 'Name or VMID of the template to clone.', required: false}),
  }

  static override examples = [
    '<%= config.bin %> <%= command.id %> web ubuntu-22.04',
    '<%= config.bin %> <%= command.id %> web ubuntu-22.04 --node pve2 --cores 4 --memory 8GiB --disk-size 40GiB --start',
    '<%= config.bin %> <%= command.id %> nas --iso local:iso/debian-12.7.0-amd64-netinst.iso --disk local-lvm:32GiB --disk ceph:500GiB,discard --net vmbr0,vlan=20',
    {
      description: 'Create a VM from a cloud image with your SSH key, and wait for port 22',
      command:
        '<%= config.bin %> <%= command.id %> web --image https://mirror.lan/debian-12-genericcloud-amd64.qcow2 --user ops --ssh-key ~/.ssh/id_ed25519.pub --ip dhcp --agent --start --wait-for tcp:22',
    },
    {
      description: 'Create three VMs from a machine class, spread across the nodes',
      command: '<%= config.bin %> <%= command.id %> worker --class worker --count 3 --start',
    },
    {
      description: 'Set up the VM with a cloud-config file, and wait until it is done',
      command: '<%= config.bin %> <%= command.id %> runner debian-12 --user-data runner.yaml',
    },
    '<%= config.bin %> <%= command.id %> -f web.yaml --memory 8GiB',
    '<%= config.bin %> <%= command.id %> pc --os-type win11 --iso local:iso/windows-11.iso --cores 4 --memory 8GiB',
    {
      description: 'Create a VM and print only its VMID',
      command: '<%= config.bin %> <%= command.id %> web ubuntu-22.04 --jq .vmid',
    },
    {
      description: 'Preview the VM without creating it',
      command: '<%= config.bin %> <%= command.id %> web ubuntu-22.04 --dry-run',
    },
    {
      description: 'Print the equivalent Proxmox VE commands without running them',
      command: '<%= config.bin %> <%= command.id %> web --empty --print-native',
    },
  ]

  static override flags = vmFlags

  async run(): Promise<GuestCreateOutput | TemplateBuildOutput> {
    const {args, flags} = await this.parse(VmCreate)
    const requested = await this.readRequests(args, flags)

    const planned = await this.planVms(requested, flags)
    if ('templatePreview' in planned) return planned.templatePreview

    return this.apply(planned.plans, requested, flags)
  }

  private async readRequests(args: GuestArgs, flags: VmFlags): Promise<GuestBatches<VmCreateRequest>> {
    const requested = await this.unwrap(readVmCreate(args, flags, await this.settings(), this.input))
    for (const {request} of requested.batches) await this.offerImportStorage(request, flags)

    const addsDisk = flags.disk !== undefined && requested.batches.some(({request}) => addsSecondDisk(request))
    if (addsDisk && flags['disk-size'] === undefined) {
      this.note('--disk adds another disk. To enlarge the boot disk instead, use --disk-size')
    }

    return this.completeRequests(VMS, requested, flags)
  }

  /** A cloud image that is downloaded or uploaded needs a storage with the content type `import`. */
  private async offerImportStorage({images = [], source}: VmCreateRequest, flags: VmFlags): Promise<void> {
    if (source.kind !== 'image') return

    const isUploaded = images.some(({content, kind}) => content === 'import' && kind !== 'name')
    if (source.image.kind !== 'url' && !isUploaded) return

    const {offerContent} = await import('../../../cli/storage/offer-content.js')
    await offerContent(this, 'import', flags, source.imageStorage)
  }

  /** Plans the VMs, and builds each template that turns out to be missing. A dry run ends with the first such build. */
  private async planVms(
    requested: GuestBatches<VmCreateRequest>,
    flags: VmFlags,
  ): Promise<{plans: NewOrExistingPlan[]} | {templatePreview: TemplateBuildOutput}> {
    const built = new Set<string>()
    while (true) {
      const {newBatches, plans} = await this.plan(VMS, requested, flags)
      if (plans.isOk()) return {plans: plans.value}
      if (plans.error.kind !== 'not-found') this.fail(plans.error)

      const {buildMissingTemplate} = await import('../../../cli/template/on-demand.js')
      const failedCreation = {
        pve: await this.pve(),
        batches: newBatches,
        built,
        environment: this.environment,
        notFound: plans.error,
      }
      const templatePreview = await buildMissingTemplate(this, failedCreation, flags)
      if (templatePreview !== undefined) return {templatePreview}
    }
  }
}

/** True if a VM gets an empty disk beside the boot disk of its template or image. */
function addsSecondDisk({hardware, source}: VmCreateRequest): boolean {
  const hasBootDisk = source.kind === 'template' || source.kind === 'image'
  return hasBootDisk && hardware.disks.some((disk) => disk.source.kind === 'new')
}
