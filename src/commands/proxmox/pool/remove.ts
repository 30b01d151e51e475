import {PoolMembersCommand} from '../../../cli/cluster/pool-command.js'
import {confirmFlags} from '../../../cli/flags.js'

export default class PoolRemove extends PoolMembersCommand {
  static override summary = 'Remove guests and storages from a pool.'
  static override description =
    'Removing a guest or storage from a pool does not delete it. The command asks first if a guest leaves its only backup job, or if backups would then be deleted.'
  static override examples = ['<%= config.bin %> <%= command.id %> lab web']
  static override flags = {...PoolMembersCommand.flags, ...confirmFlags}
  protected readonly isRemoval = true
}
