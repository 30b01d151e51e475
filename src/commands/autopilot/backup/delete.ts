import {Args, Flags} from '@oclif/core'
import {shortBackupId} from '../../../autopilot/backup/catalog/selection.js'
import {deleteCommand} from '../../../autopilot/backup/delete-guards.js'
import {planDeletion, type Deletion} from '../../../autopilot/backup/delete.js'
import {AutopilotCommand} from '../../../autopilot/cli/command.js'
import {PRIMARY} from '../../../autopilot/core/settings/target.js'
import {runChange, type ChangeOutput} from '../../../cli/change.js'
import {confirmFlags, dryRunFlag} from '../../../cli/flags.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {prose} from '../../../domain/text/advice.js'
import {formatTime} from '../../../domain/time/format.js'

export default class AutopilotBackupDelete extends AutopilotCommand {
  static override summary = 'Delete one backup and its copies.'
  static override description = [
    'Shows what it will delete at each destination, and asks. It refuses a protected or held backup, the last intact one without a problem, and the backups of a Proxmox job.',
    'If a copy stays, as on an unplugged disk or in an append-only repository, the command names it and exits with 9. Repeat the command later to delete that copy.',
    'JSON fields: service, id, run, createdAt, deleted (destination, id), remaining (destination, id, reason), and changed or dryRun.',
  ].join('\n\n')
  static override hiddenAliases = ['autopilot:backup:rm', 'autopilot:backup:forget']
  static override examples = ['<%= config.bin %> <%= command.id %> photos --backup 4f2a91c7']
  static override args = {
    service: Args.string({description: 'Name of the service.', ignoreStdin: true, required: true}),
  }
  static override flags = {
    // There is no default and no --before: a repeated command would then delete another backup.
    backup: Flags.string({
      description: 'ID of the backup or of one of its copies, as shown by `homelab autopilot backup list`.',
      helpValue: 'ID',
      required: true,
    }),
    ...confirmFlags,
    ...dryRunFlag,
  }

  async run(): Promise<ChangeOutput<Deletion, Deletion & {readonly changed: boolean}>> {
    const {args, flags} = await this.parse(AutopilotBackupDelete)
    const service = (await this.restorableServices([args.service]))[0]!
    const autopilot = await this.open()
    const plan = await this.unwrap(planDeletion(autopilot, service, flags.backup))

    const output = await runChange(this, plan, flags, {
      planned: (deletion) => [deletedText('would delete', deletion), ...remainingLines(deletion)].join('\n'),
      done: (deletion) => deletedText('deleted', deletion),
      problems(deletion) {
        const lines = remainingLines(deletion)
        const repeat = prose`to try again later: ${deleteCommand(service, flags.backup)}`
        return lines.length === 0 ? [] : [...lines, repeat]
      },
      progress: `delete backup ${shortBackupId(flags.backup)}`,
      question: 'Delete this backup? It cannot be restored afterwards.',
      nameKey: 'id',
    })
    if (!flags['dry-run']) await this.deliver(autopilot)
    else if (plan.preview.remaining.length > 0) this.endWith(EXIT_CODES.partial)
    return output
  }
}

function deletedText(verb: string, {createdAt, deleted, service}: Deletion): string {
  const backup = `the backup of ${service} from ${formatTime(Date.parse(createdAt))}`
  if (deleted.length === 0) return `${verb} no copy of ${backup}`

  const lines = deleted.map(({destination, id}) => {
    const where = destination === PRIMARY ? 'primary destination' : `copy in ${destination}`
    return `  ${where}: ${shortBackupId(id)}`
  })
  return [`${verb} ${backup}`, ...lines].join('\n')
}

function remainingLines({remaining}: Deletion): string[] {
  return remaining.map(({destination, id, reason}) =>
    id === undefined
      ? `a copy may stay in ${destination}: ${reason}`
      : `the copy ${shortBackupId(id)} stays in ${destination}: ${reason}`,
  )
}
