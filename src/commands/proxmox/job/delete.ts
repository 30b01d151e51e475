import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChanges} from '../../../cli/change.js'
import {ifExistsFlag, confirmFlags, dryRunFlag} from '../../../cli/flags.js'
import {BackupJobService} from '../../../services/job/jobs.js'

export default class JobDelete extends BaseCommand {
  static override summary = 'Delete backup jobs but keep their backups.'
  static override strict = false
  static override args = {job: Args.string({description: 'IDs of the backup jobs.', required: true})}
  static override hiddenAliases = ['proxmox:job:rm']
  static override examples = [
    '<%= config.bin %> <%= command.id %> nightly',
    '<%= config.bin %> <%= command.id %> nightly weekly --yes',
  ]

  static override flags = {...ifExistsFlag, ...confirmFlags, ...dryRunFlag}

  async run() {
    const {argv, flags} = await this.parse(JobDelete)
    const targets = [...new Set(argv as string[])]
    const several = targets.length > 1
    const jobs = await this.use(BackupJobService)
    return runChanges(
      this,
      {
        targets: await this.withoutAbsent(targets, (id) => jobs.planDelete(id, targets)),
        several,
        nameOf: String,
        plan: (id) => jobs.planDelete(id, targets),
        review: async (planned) => planned.forEach(({plan}) => this.unwrap(plan)),
      },
      // Jobs are deleted one after the other, because they share one configuration file.
      {...flags, parallel: 1},
      {
        planned: ({id}) => `would delete job ${id}`,
        done: ({id}) => `job ${id} deleted`,
        question: several ? `Delete ${targets.length} backup jobs?` : `Delete backup job ${targets[0]}?`,
      },
    )
  }
}
