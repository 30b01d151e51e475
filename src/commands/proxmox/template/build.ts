import {Args} from '@oclif/core'
import {okAsync} from 'neverthrow'
import {runChanges, plannedTogether} from '../../../cli/change.js'
import {alwaysWaitFlags, dryRunFlag, nativeFlag, parallelFlags, warningsFlag} from '../../../cli/flags.js'
import {terminalWidth} from '../../../cli/output/wrap.js'
import {offerContent} from '../../../cli/storage/offer-content.js'
import {readTemplateBuild, templateBuildFlags} from '../../../cli/template/build-flags.js'
import {builtText, targetLines, templatePreviewText} from '../../../cli/template/built-text.js'
import {knownImages} from '../../../cli/template/known-images.js'
import {TemplateMakingCommand} from '../../../cli/template/making-command.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {imageNamed} from '../../../domain/template/image-catalog.js'
import {homelab} from '../../../domain/text/advice.js'
import {guestChange, type GuestChange} from '../../../services/lookup/guests.js'
import {makePlan, type Plan} from '../../../services/operation/plan.js'
import {TemplateBuildService, type BuiltTemplate, type TemplatePreview} from '../../../services/template/build.js'

export default class TemplateBuild extends TemplateMakingCommand {
  static override summary = 'Build a VM template from an official cloud image.'
  static override description = `The node downloads the cloud image and verifies the publisher's checksum. If the image lacks the QEMU guest agent, it is booted once to install it, and its machine ID and SSH host keys are removed again. A failed build leaves nothing behind.

That boot needs a network with access to the package mirror. The template keeps --bridge, --vlan and --net, but always uses DHCP: --ip, --gateway and --dns apply only to the boot. The agent has ten minutes to answer, unless you set --timeout.

Use "template catalog" to list the available images. Use "template refresh" to rebuild the template when a new image is released.

With --replace, the new template is built from these flags, on the node and storage of the old one, and then takes over its name. The old one is deleted. It is renamed instead if linked clones need it, or if this command did not build it.

Building a template requires Proxmox VE 8.4 or later, but no SSH access. With --nodes, or if several templates are replaced, the JSON output has a "results" list and a "summary".`

  static override args = {
    image: Args.string({
      description: 'Name of a cloud image from "template catalog", e.g. ubuntu-24.04.',
      required: true,
    }),
  }

  static override examples = [
    '<%= config.bin %> <%= command.id %> ubuntu-24.04',
    '<%= config.bin %> <%= command.id %> debian-13 --name debian --storage local-lvm --disk-size 20GiB',
    {
      description: 'Build a customized template, or build it again',
      command: '<%= config.bin %> <%= command.id %> debian-13 --name golden --user-data base.yaml --replace',
    },
    {
      description: 'Build in a VLAN without DHCP',
      command: '<%= config.bin %> <%= command.id %> debian-13 --vlan 20 --ip 192.0.2.99/24 --gateway 192.0.2.1',
    },
    {
      description: 'Build the template on every node',
      command: '<%= config.bin %> <%= command.id %> ubuntu-24.04 --nodes all',
    },
    '<%= config.bin %> <%= command.id %> rocky-10 --nodes pve1,pve2 --image-storage nas --keep-image',
    {
      description: 'Preview the template without building it',
      command: '<%= config.bin %> <%= command.id %> ubuntu-24.04 --dry-run',
    },
    {
      description: 'Print the equivalent Proxmox VE commands without running them',
      command: '<%= config.bin %> <%= command.id %> ubuntu-24.04 --print-native',
    },
  ]

  static override flags = {
    ...templateBuildFlags,
    ...alwaysWaitFlags,
    ...dryRunFlag,
    ...nativeFlag,
    ...parallelFlags,
    ...warningsFlag,
  }

  async run() {
    const {args, flags} = await this.parse(TemplateBuild)
    const image = this.unwrap(imageNamed(await this.unwrap(knownImages(this.environment)), args.image))
    const request = await this.unwrap(readTemplateBuild(image, flags, await this.settings(), this.runtime, this.signal))
    await offerContent(this, 'import', flags, request.imageStorage)
    const builds = await this.use(TemplateBuildService)
    const typed = this.argv.filter((word) => !['--if-not-exists', '--print-native'].includes(word))
    const rebuildCommand = homelab`proxmox template build ${typed} --replace`
    const plans = await this.unwrap(builds.plan({...request, rebuildCommand}, this.signal))
    const existing = await this.unwrap(builds.existing(request))
    if (!flags['dry-run'] && !flags['print-native']) {
      for (const {preview} of plans) for (const line of targetLines(preview)) this.note(line)
      if (!request.keepImage) await this.deleteImagesAtEnd(flags)
    }

    const all: Plan<GuestChange | TemplatePreview, BuiltTemplate | GuestChange>[] = [...existing.map(keep), ...plans]
    this.progress.showElapsed()
    return runChanges(
      this,
      plannedTogether(all, ({node}) => node, flags.nodes !== undefined || all.length > 1),
      flags,
      {
        progress: `build ${request.name}`,
        planned: (preview) => {
          if (!('image' in preview)) return keptText(preview)

          const index = plans.findIndex((plan) => plan.preview === preview)
          const text = templatePreviewText(plans[index]!, terminalWidth(this.runtime.stdout))
          return index === 0 ? text : `\n${text}`
        },
        done: (built) => ('image' in built ? builtText(built) : keptText(built)),
      },
    )
  }
}

function keep(template: Guest): Plan<GuestChange, GuestChange> {
  const kept = guestChange(template, 'template', false)
  return makePlan({preview: kept, changes: false, apply: () => okAsync(kept)})
}

function keptText(template: GuestChange): string {
  return `template ${guestLabel(template)} on ${template.node} already exists`
}
