import {ListCommand} from '../../../cli/list-command.js'
import type {Grant} from '../../../domain/access/grant.js'
import {GrantService} from '../../../services/access/grants.js'

export default class AclList extends ListCommand<Grant> {
  static override summary = 'List the roles granted to users, groups and API tokens.'
  static override examples = ['<%= config.bin %> <%= command.id %>']
  protected readonly noun = 'permissions'
  protected override readonly ofCluster = true
  protected override readonly nameKey = 'subject'
  protected readonly columns = [
    {key: 'path', whole: true},
    {key: 'role', whole: true},
    {key: 'type'},
    {key: 'subject', whole: true},
    {key: 'propagates', default: false},
  ]

  protected fetch() {
    return this.use(GrantService).then((grants) => grants.list())
  }
}
