import {Flags} from '@oclif/core'

import {AutopilotCommand, runFlags, serviceArgs} from '../../../autopilot/cli/command.js'
import {COPIES} from '../../../autopilot/cli/run-words.js'
import {CopyRuns} from '../../../autopilot/copies/runs.js'
import {textFlag} from '../../../cli/flags.js'

export default class AutopilotBackupCopy extends AutopilotCommand {
  static override summary = 'Copy the latest backups to additional destinations.'
  static override description = [
    'Copies the latest backup of each service to the destinations listed under backup.copies in the autopilot config file. Each backup copy is verified. A backup that is already at the destination is verified but not copied again.',
    'Old backup copies are deleted according to the retention policy of each destination.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> photos --to cloud',
  ]
  static override args = serviceArgs
  static override strict = false
  static override flags = {
    ...runFlags,
    to: textFlag('Copy backups only to this destination.', 'PLACE'),
    'accept-changes': Flags.boolean({
      description:
        'Copy backups even if the destination folder is empty, and let retention delete more than half of the backup copies of a service.',
    }),
  }

  async run(): Promise<object> {
    const {argv, flags} = await this.parse(AutopilotBackupCopy)
    const {'accept-changes': accept, parallel, to} = flags
    const targets = (await this.copies(argv as string[], to)).filter(({place}) => !place.isSynced || to !== undefined)
    const autopilot = await this.open(accept ? 'accept-copies' : 'create')
    return this.report(autopilot, targets.length, COPIES, (onDone) =>
      new CopyRuns(autopilot).make(targets, {accept, confirm: this.confirm, parallel, signal: this.signal, onDone}),
    )
  }
}
