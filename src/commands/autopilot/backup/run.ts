import {Flags} from '@oclif/core'

import {dryRunFlag} from '../../../cli/flags.js'
import {CopyRuns} from '../../../autopilot/copies/runs.js'
import {BackupRuns} from '../../../autopilot/backup/runs.js'
import {Monitor} from '../../../autopilot/monitoring/monitor.js'
import {BACKUPS, backupPreviewText} from '../../../autopilot/cli/run-words.js'
import {AutopilotCommand, serviceArgs, runFlags} from '../../../autopilot/cli/command.js'

export default class AutopilotBackupRun extends AutopilotCommand {
  static override summary = 'Back up services, check the results and delete old backups.'
  static override description = `A backup counts only when it is verified: its task ended well, the new backup is stored and complete, and none of its parts is empty or much smaller than before. Only then old backups are deleted by the retention of the autopilot file.
Problems are sent to its notification channels. To continue a run that was interrupted: homelab autopilot resume.`
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> nextcloud pve1-config',
    {description: 'Preview', command: '<%= config.bin %> <%= command.id %> --dry-run'},
  ]
  static override args = serviceArgs
  static override strict = false
  static override flags = {
    ...dryRunFlag,
    ...runFlags,
    'accept-changes': Flags.boolean({
      description: 'Accept an empty backup folder, and backups that are much smaller than earlier ones.',
    }),
  }

  protected override readonly isPatient = true
  protected override readonly unrecorded = 'backups are made, but not recorded, and old ones are kept'

  async run(): Promise<object> {
    const {argv, flags} = await this.parse(AutopilotBackupRun)
    const accept = flags['accept-changes']
    const services = await this.services(argv as string[])
    const autopilot = await this.open(flags['dry-run'] ? 'read' : accept ? 'accept' : 'create')
    const runs = new BackupRuns(autopilot)
    if (flags['dry-run']) return this.preview(services, (service) => runs.preview(service), backupPreviewText)
    return this.report(autopilot, services.length, BACKUPS, async (onDone, onPhase) => {
      const options = {accept, parallel: flags.parallel, signal: this.signal}
      const made = await runs.start(services, {...options, onDone})
      onPhase('copying')
      const copied = await new CopyRuns(autopilot).follow(made, {...options, accept: false, confirm: this.confirm})
      // Warns if the next backups will not fit into their folder.
      await autopilot.part(Monitor).check([], this.signal, {withCluster: false})
      return copied
    })
  }
}
