import {Flags} from '@oclif/core'

import {AutopilotCommand, runFlags, serviceArgs} from '../../../autopilot/cli/command.js'
import {COPIES} from '../../../autopilot/cli/run-words.js'
import {CopyRuns} from '../../../autopilot/copies/runs.js'
import {textFlag} from '../../../cli/flags.js'

export default class AutopilotBackupCopy extends AutopilotCommand {
  static override summary = 'Copy the newest backups of services to further places, and check the copies.'
  static override description =
    'The places are those of backup.copies in the autopilot file. What is there already is only checked. Old copies are deleted by the retention of their place.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> photos --to cloud',
  ]
  static override args = serviceArgs
  static override strict = false
  static override flags = {
    ...runFlags,
    to: textFlag('Copy only to this place.', 'PLACE'),
    'accept-changes': Flags.boolean({
      description: 'Accept an empty folder for copies, and that most copies of a service are deleted.',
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
