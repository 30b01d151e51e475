import {Args, Flags} from '@oclif/core'

import {pruneContext} from '../../../autopilot/cli/prune-context.js'
import {planPrune, quarantineHint, type PrunePlan} from '../../../autopilot/destinations/restic/server/prune.js'
import {isoTime} from '../../../autopilot/destinations/restic/server/signs.js'
import {tagValue} from '../../../autopilot/destinations/restic/snapshots.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {confirm} from '../../../cli/change.js'
import {confirmFlags, countFlag, dryRunFlag, durationFlag} from '../../../cli/flags.js'
import {defined} from '../../../domain/defined.js'
import {groupBy} from '../../../domain/group-by.js'
import {counted} from '../../../domain/text/lines.js'
import {formatSize} from '../../../domain/text/size.js'
import {DAY_MS} from '../../../domain/time/duration.js'

const keepFlag = (period: string, count: number) =>
  countFlag({
    description: `Keep the backups that were current at the start of each of the last N ${period}.`,
    default: count,
    helpGroup: 'Retention',
    min: 0,
    max: 10_000,
  })

export default class AutopilotRepositoryPrune extends BaseCommand {
  static override summary = 'Delete old backups from an append-only repository, on its server.'
  static override description = [
    'The autopilot cannot delete backups at an immutable destination. Run this command on the server that stores the repository, as the user who owns its files. It needs restic and the password in RESTIC_PASSWORD_FILE, RESTIC_PASSWORD_COMMAND or RESTIC_PASSWORD, but no autopilot config file.',
    'Retention uses the time at which each backup arrived, and ignores the dates inside it. Forged backups therefore cannot displace real ones. The command reads all data before and after the prune, even if no backup has expired. If either check fails, nothing is deleted and the exit code is 10.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> /srv/restic/ann --dry-run',
    '<%= config.bin %> <%= command.id %> /srv/restic/ann --keep-within 90d --keep-monthly 24 --yes',
  ]
  static override args = {
    folder: Args.string({description: 'Folder of the restic repository.', required: true, ignoreStdin: true}),
  }
  static override flags = {
    'keep-within': durationFlag({
      description: 'Keep all backups that arrived within this period before the newest one. Default: 30d.',
      helpGroup: 'Retention',
    }),
    'keep-daily': keepFlag('days', 0),
    'keep-weekly': keepFlag('weeks', 12),
    'keep-monthly': keepFlag('months', 12),
    'warnings-as-errors': Flags.boolean({
      description: 'Delete nothing and exit with code 8 if there are signs of forged backups.',
      helpGroup: 'Execution',
    }),
    ...dryRunFlag,
    ...confirmFlags,
  }

  async run(): Promise<object> {
    const {args, flags} = await this.parse(AutopilotRepositoryPrune)
    const context = await this.unwrap(pruneContext(this, this.environment, args.folder))
    const {folder} = context
    const rules = {
      withinMs: flags['keep-within'] ?? 30 * DAY_MS,
      daily: flags['keep-daily'],
      weekly: flags['keep-weekly'],
      monthly: flags['keep-monthly'],
    }
    const plan = await this.unwrap(planPrune(context, rules))
    const {expired, signs, snapshots} = plan
    for (const sign of signs) await this.warning(`possible break-in: ${sign}`)
    if (signs.length > 0 && flags['warnings-as-errors'])
      this.fail('warnings-as-errors', `${folder} may contain forged backups`, {
        hint: quarantineHint(folder),
        details: {signs},
      })
    if (signs.length > 0) this.note(quarantineHint(folder))

    const document = {repository: folder, ...documentOf(plan)}
    if (flags['dry-run']) return this.present({dryRun: true, ...document}, {text: planText(plan)})
    if (expired.size > 0) {
      this.note(planText(plan))
      await confirm(this, `Delete ${counted(expired.size, 'snapshot')}?`, flags)
    }

    this.progress.start('prune')
    const {freedBytes} = await this.unwrap(plan.apply((phase) => this.progress.update(`prune: ${phase}`)))
    this.progress.stop()
    const text = `deleted ${counted(expired.size, 'snapshot')}, kept ${snapshots.length - expired.size}, freed ${formatSize(freedBytes)}`
    return this.present({...document, changed: expired.size + freedBytes > 0, freedBytes}, {text})
  }
}

function documentOf({expired, signs, snapshots}: PrunePlan): object {
  return {
    kept: snapshots.length - expired.size,
    removed: expired.size,
    warnings: signs,
    snapshots: snapshots.map((snapshot) => ({
      id: snapshot.id,
      ...defined({service: tagValue(snapshot, 'service')}),
      time: isoTime(Date.parse(snapshot.time)),
      arrivedAt: isoTime(snapshot.arrivedAt),
      mark: expired.has(snapshot) ? 'remove' : 'keep',
    })),
  }
}

function planText({expired, snapshots}: PrunePlan): string {
  const days = [...groupBy(snapshots, ({arrivedAt}) => isoTime(arrivedAt).slice(0, 10))].map(([day, arrived]) => {
    const removed = arrived.filter((snapshot) => expired.has(snapshot)).length
    return `  ${day}  keep ${arrived.length - removed}${removed === 0 ? '' : `, delete ${removed}`}`
  })
  return ['Snapshots by day of arrival (UTC):', ...days].join('\n')
}
