import {backupWarnings, shortBackupId} from '../../autopilot/backup/catalog/selection.js'
import {withCopies} from '../../autopilot/cli/chosen-backup.js'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {readCluster} from '../../autopilot/platforms/proxmox/cluster-export.js'
import {chooseExport, readExport} from '../../autopilot/restore/browse/exports.js'
import {backupMomentFlag} from '../../cli/flags.js'
import {asTime} from '../../cli/output/human.js'
import {changesText, planView} from '../../cli/resource/plan-text.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {momentAt} from '../../domain/time/moment.js'
import {differs} from '../../services/resource/apply.js'
import {changesSince} from '../../services/resource/stored-export.js'

export default class AutopilotDiff extends AutopilotCommand {
  static override summary = 'Show what has changed in the cluster since a daily export.'
  static override description = [
    'Compares the cluster with the newest export from that time or earlier. If no export is that old, the command uses the oldest one. The exit code is 1 if anything has changed or cannot be compared.',
    '`homelab proxmox diff --since` does the same with the default autopilot config file.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> --since 7d',
    '<%= config.bin %> <%= command.id %> --since 2026-01-31 --json',
  ]
  static override flags = {
    since: backupMomentFlag({
      description: 'Time to compare with, e.g. 7d (seven days ago) or 2026-01-31.',
      required: true,
    }),
  }

  protected override readonly needsGuests = false
  protected override readonly memoryFallbackNote = 'this command continues, but is not recorded'

  async run() {
    const {flags} = await this.parse(AutopilotDiff)
    const service = await this.clusterExport()
    const {context} = await this.fileSettings()
    const autopilot = await this.open()
    const now = autopilot.timing.now()
    const since = momentAt(flags.since, now).getTime()
    const backup = await this.unwrap(chooseExport(autopilot, service, since))
    for (const doubt of backupWarnings(backup, now)) await this.warning(doubt)

    const reading = {autopilot, command: this, service, flags: {}}
    const earlier = await this.unwrap(withCopies(reading, backup, (from) => readExport(autopilot, service, from)))
    const resources = changesSince(earlier, await this.unwrap(readCluster(autopilot)))

    const time = new Date(backup.time).toISOString()
    const chosen =
      backup.time > since ? 'no export is that old; comparing with the oldest' : 'comparing with the export'
    this.note(`${chosen} from ${asTime(time)} (${shortBackupId(backup.id)})`)
    const typed = this.globals.context
    if (typed !== undefined && context !== undefined && typed !== context) {
      await this.warning(`the export was made from the context ${context}, but it is compared with ${typed}`)
    }

    const isEqual = !resources.some(differs)
    if (!isEqual) this.endWith(EXIT_CODES.differences)
    return this.present(
      {equal: isEqual, export: {id: backup.id, createdAt: time}, resources},
      planView(changesText(resources), resources),
    )
  }
}
