import {ListCommand} from '../../../../cli/list-command.js'
import {HaRuleService, type HaRule} from '../../../../services/cluster/ha-rules.js'

export default class HaRuleList extends ListCommand<HaRule> {
  static override summary = 'List HA placement rules.'
  static override examples = ['<%= config.bin %> <%= command.id %>']
  protected readonly noun = 'HA rules'
  protected override readonly ofCluster = true
  protected readonly columns = [
    {key: 'name', whole: true},
    {key: 'kind'},
    {key: 'guests'},
    {key: 'nodes'},
    {key: 'strict'},
  ]

  protected fetch() {
    return this.use(HaRuleService).then((rules) => rules.list())
  }
}
