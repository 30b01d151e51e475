import {ListCommand} from '../../../cli/list-command.js'
import {HaService, type HaGuest} from '../../../services/cluster/ha.js'

export default class HaList extends ListCommand<HaGuest> {
  static override summary = 'List the guests managed by HA.'
  static override examples = ['<%= config.bin %> <%= command.id %>']
  protected readonly noun = 'guests under HA'
  protected override readonly ofCluster = true
  protected readonly columns = [
    {key: 'vmid', whole: true},
    {key: 'name', whole: true},
    {key: 'node'},
    {key: 'requested'},
    {key: 'state'},
  ]

  protected fetch() {
    return this.use(HaService).then((ha) => ha.list())
  }
}
