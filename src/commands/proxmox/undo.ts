import {Args, Flags} from '@oclif/core'

import {alwaysWaitFlags, confirmFlags, dryRunFlag} from '../../cli/flags.js'
import {UndoCommand} from '../../cli/history/undo-command.js'
import {restartFlag} from '../../cli/resource/flags.js'
import {HistoryUndoService} from '../../services/history/undo.js'

export default class Undo extends UndoCommand {
  static override summary = 'Revert a configuration change made from this machine.'
  static override description = [
    'The command shows its plan, asks for confirmation, and restores the settings that a command in `homelab proxmox history` changed. Without an ID, it reverts the latest change, and each further run goes one step back. To redo a change, undo its undo.',
    'If someone has changed one of the same settings since, nothing is reverted and the exit code is 6. The plan names what cannot be undone, such as grown disks, deleted guests and replaced secrets. If nothing can be undone, the exit code is 8. To restore the data of a guest, use `homelab proxmox snapshot rollback` or `homelab proxmox backup restore`.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> 12 --dry-run',
    '<%= config.bin %> <%= command.id %> 12 --skip-conflicts',
  ]
  static override args = {
    id: Args.string({description: 'ID of the change in the history. Default: the latest change.'}),
  }
  static override flags = {
    force: Flags.boolean({
      description: 'Also revert settings that were changed again since.',
      exclusive: ['skip-conflicts'],
    }),
    'skip-conflicts': Flags.boolean({
      description: 'Keep settings that were changed again since, and revert the others.',
    }),
    ...restartFlag,
    ...dryRunFlag,
    ...confirmFlags,
    ...alwaysWaitFlags,
  }

  async run() {
    const {args, flags} = await this.parse(Undo)
    const record = await this.findRecord(args.id)
    const onConflict = flags.force ? 'overwrite' : flags['skip-conflicts'] ? 'skip' : 'fail'
    const settings = {...(await this.applySettings()), restart: flags.restart}
    const plan = await this.unwrap((await this.use(HistoryUndoService)).plan(record, onConflict, settings))
    return this.revert(record, plan, flags)
  }
}
