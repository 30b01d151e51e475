import {ListCommand} from '../../../cli/list-command.js'
import {PoolService, type PoolRow} from '../../../services/cluster/pools.js'

export default class PoolList extends ListCommand<PoolRow> {
  static override summary = 'List resource pools.'
  static override description = 'The GUESTS and STORAGES columns do not count the members of nested pools.'
  static override hiddenAliases = ['proxmox:pool:ls']
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    {description: 'List the VMs in a pool', command: '<%= config.bin %> proxmox vm list -l pool=lab'},
  ]

  protected readonly noun = 'pools'
  protected override readonly ofCluster = true
  protected readonly columns = [
    {key: 'name', whole: true},
    {key: 'guestCount', header: 'GUESTS', align: 'right' as const},
    {key: 'storageCount', header: 'STORAGES', align: 'right' as const},
    {key: 'comment'},
  ]

  protected fetch() {
    return this.use(PoolService).then((pools) => pools.list())
  }
}
