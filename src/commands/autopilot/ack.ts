import {Args} from '@oclif/core'
import {findingStatus} from '../../autopilot/backup/catalog/status.js'
import {acknowledge, findingToAcknowledge} from '../../autopilot/backup/findings.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {dryRunFlag} from '../../cli/flags.js'
import {markAsPreviews, showResults} from '../../cli/output/results.js'

export default class AutopilotAck extends AutopilotCommand {
  static override summary = 'Close one expected notice and release its held backup. New losses are still reported.'
  static override description = [
    'Closes a notice that `homelab autopilot status` lists, such as deleted files. All checks stay active, so a further loss opens a new notice.',
    'If the notice holds a backup, the retention policy may delete that backup after the next backup run. Restore anything that you still need first.',
    'A problem or a warning cannot be acknowledged. Fix its cause, or declare it intended with `homelab autopilot ignore`.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> 3fa91c',
    {description: 'Acknowledge several notices', command: '<%= config.bin %> <%= command.id %> 3fa91c 07be52'},
  ]
  static override args = {
    id: Args.string({description: 'IDs of the notices to acknowledge.', ignoreStdin: true, required: true}),
  }
  static override strict = false
  static override flags = dryRunFlag

  protected override readonly needsGuests = false

  async run() {
    const {argv, flags} = await this.parse(AutopilotAck)
    const autopilot = await this.open()
    const findings = [...new Set(argv as string[])].map((id) => this.unwrap(findingToAcknowledge(autopilot, id)))
    if (!flags['dry-run']) for (const finding of findings) acknowledge(autopilot, finding)

    if (findings.some(({holds = []}) => holds.length > 0)) {
      await this.warning('the retention policy may delete a released backup after the next backup run')
    }

    const verb = flags['dry-run'] ? 'would acknowledge' : 'acknowledged'
    const lines = findings.map(({holds = [], id, message}) => {
      const released = holds.length === 0 ? '' : '\n  it no longer holds a backup'
      return `${verb} ${id}: ${message}${flags['dry-run'] ? '' : released}`
    })
    const results = findings.map((finding) => {
      const value = {service: finding.service, ...findingStatus(finding)}
      return {ok: true as const, target: finding.id, value}
    })
    const view = {text: lines.join('\n')}
    if (flags['dry-run']) return showResults(this, markAsPreviews(results), results.length, view)
    return showResults(this, results, results.length, view)
  }
}
