import {GrantCommand} from '../../../cli/access/grant-command.js'
import {ifExistsFlag, confirmFlags} from '../../../cli/flags.js'
import type {Grant} from '../../../domain/access/grant.js'
import {GrantService} from '../../../services/access/grants.js'

export default class AclRemove extends GrantCommand {
  static override summary = 'Revoke a role from a user, group or API token.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> / --role PVEAuditor --user ann@pve',
    '<%= config.bin %> <%= command.id %> web --role PVEVMUser --user ann@pve',
  ]
  static override flags = {...GrantCommand.flags, ...ifExistsFlag, ...confirmFlags}

  protected override readonly filteredList = 'acl'
  protected readonly action = 'remove'

  protected async plan(grant: Grant) {
    return this.unwrap((await this.use(GrantService)).planRemove(grant))
  }
}
