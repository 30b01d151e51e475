import {Flags} from '@oclif/core'
import {backupMomentFlag} from '../../cli/flags.js'
import {filesFlag, planFlags} from '../../cli/resource/flags.js'
import {planText, planView} from '../../cli/resource/plan-text.js'
import {ResourceCommand} from '../../cli/resource/resource-command.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {ApplyService, differs} from '../../services/resource/apply.js'
import {refusalFailure} from '../../services/resource/report.js'

export default class Diff extends ResourceCommand {
  static override hiddenAliases = ['proxmox:plan']
  static override summary = 'Show how the cluster differs from resource files or an earlier export.'
  static override description =
    'The command shows what `homelab proxmox apply` would change, key by key. It changes nothing and reads no secrets, even with flags of `apply` such as --prune. The exit code is 1 if anything differs or cannot be read, and 2 if a file is invalid.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> -f cluster',
    {
      description: 'Also list the resources and settings that the files do not name',
      command: '<%= config.bin %> <%= command.id %> -f cluster --all',
    },
    {description: 'Show what has changed in the last week', command: '<%= config.bin %> <%= command.id %> --since 7d'},
  ]
  static override flags = {
    file: filesFlag({multiple: true}),
    since: backupMomentFlag({
      description:
        'Instead of files, compare with the daily export of the autopilot from this time, e.g. 7d or 2026-01-31.',
      exclusive: ['file', 'all', ...Object.keys(planFlags)],
    }),
    all: Flags.boolean({description: 'Also show the resources and settings that the files do not name.'}),
    ...planFlags,
  }

  async run() {
    const {flags} = await this.parse(Diff)
    if (flags.since !== undefined) return this.handOver('autopilot:diff', this.argv).then(() => ({}))
    if (flags.file === undefined) {
      return this.fail('usage', 'nothing to compare with', {hint: 'Use -f PATH, or --since WHEN'})
    }

    const {desired, settings} = await this.load(flags.file, flags)
    const {resources} = await this.unwrap((await this.use(ApplyService)).diff(desired, settings, flags.all))
    const isInvalid = resources.some(({problems}) => problems?.some(({code}) => code === 'invalid-parameter'))
    const refused = isInvalid ? refusalFailure(resources) : undefined
    if (refused !== undefined) this.fail(refused)

    const isEqual = !resources.some(differs)
    if (!isEqual) this.endWith(EXIT_CODES.differences)
    return this.present({equal: isEqual, resources}, planView(planText(resources), resources))
  }
}
