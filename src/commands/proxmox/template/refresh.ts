import {Args} from '@oclif/core'
import {runChanges} from '../../../cli/change.js'
import {alwaysWaitFlags, dryRunFlag, ageFlag, parallelFlags, warningsFlag} from '../../../cli/flags.js'
import {imageFileFlags, keepOldFlag, readTemplateBoot, templateBootFlags} from '../../../cli/template/build-flags.js'
import {localBuilder} from '../../../cli/template/builder.js'
import {knownImages} from '../../../cli/template/known-images.js'
import {TemplateMakingCommand} from '../../../cli/template/making-command.js'
import {refreshedText, refreshPreviewText} from '../../../cli/template/refreshed-text.js'
import {defined} from '../../../domain/defined.js'
import {TemplateRefreshService} from '../../../services/template/refresh.js'

export default class TemplateRefresh extends TemplateMakingCommand {
  static override summary = 'Rebuild VM templates from the latest cloud images.'
  static override description = `By default, the command checks every template created by "template build", and rebuilds it if a newer cloud image is available. Use --older-than to also rebuild those past a certain age.

A rebuilt template gets a new VMID. The name, node, storage, hardware, network, cloud-init settings, grants, pool, tags and notes are carried over from the old one, which is then deleted, or renamed if linked clones still depend on it. If the rebuild fails, the old template stays unchanged.

To install the guest agent, the new image is booted once in the template's network, with DHCP. The network flags apply only to that boot.

A template cannot be rebuilt if it has extra disks or a cloud-init password, or if it was built with --user-data or cloned from another template. Use "template build --replace" then.`

  static override strict = false

  static override args = {
    names: Args.string({
      description: 'Names or VMIDs of the templates. Default: all those created by "template build".',
      required: false,
    }),
  }

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --older-than 30d',
    '<%= config.bin %> <%= command.id %> ubuntu-24.04 debian-13 --keep-old',
    {
      description: 'Preview which templates would be rebuilt, and why',
      command: '<%= config.bin %> <%= command.id %> --older-than 30d --dry-run',
    },
    {
      description: 'Print the names of outdated templates',
      command: '<%= config.bin %> <%= command.id %> --dry-run --jq ".results[] | select(.reason).name"',
    },
  ]

  static override flags = {
    'older-than': ageFlag({description: 'Also rebuild templates older than this duration, e.g. 30d.'}),
    'keep-old': keepOldFlag(),
    ...imageFileFlags,
    ...templateBootFlags,
    ...alwaysWaitFlags,
    ...dryRunFlag,
    ...parallelFlags,
    ...warningsFlag,
  }

  async run() {
    const {argv, flags} = await this.parse(TemplateRefresh)
    const names = argv.map(String)
    const request = {
      names,
      catalog: await this.unwrap(knownImages(this.environment)),
      boot: this.unwrap(readTemplateBoot(flags)),
      builder: localBuilder(),
      keepOld: flags['keep-old'],
      ...defined({olderThanMs: flags['older-than'], imageStorage: flags['image-storage']}),
    }
    const service = await this.use(TemplateRefreshService)
    const targets = await this.unwrap(service.find(names))
    if (targets.length === 0) this.note('no templates found that were built by "template build"')
    if (!flags['keep-image'] && !flags['dry-run']) await this.deleteImagesAtEnd(flags)

    this.progress.showElapsed()
    return runChanges(
      this,
      {
        targets,
        nameOf: ({guest}) => `${guest.name ?? guest.vmid} on ${guest.node}`,
        plan: (template) => service.plan(template, request, this.signal),
        several: true,
      },
      flags,
      {progress: 'refresh templates', planned: refreshPreviewText, done: refreshedText},
    )
  }
}
