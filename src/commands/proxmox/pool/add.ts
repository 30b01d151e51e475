import {PoolMembersCommand} from '../../../cli/cluster/pool-command.js'

export default class PoolAdd extends PoolMembersCommand {
  static override summary = 'Add guests and storages to a pool.'
  static override description =
    'A guest can be in only one pool, so adding a guest to a pool removes it from its previous pool. The command warns you if a backup job of the pool would delete backups of the guest.'
  static override examples = ['<%= config.bin %> <%= command.id %> lab web db --storage nas']
  protected readonly isRemoval = false
}
