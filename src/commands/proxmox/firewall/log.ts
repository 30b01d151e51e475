import {BaseCommand} from '../../../cli/base-command.js'
import {countFlag, textFlag} from '../../../cli/flags.js'
import {EntryService} from '../../../services/entry/entries.js'
import {PlaceService} from '../../../services/entry/place.js'

export default class FirewallLog extends BaseCommand {
  static override summary = 'Show the firewall log of a node or guest.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> --guest web',
    '<%= config.bin %> <%= command.id %> --node pve1 --limit 500 --jq ".lines[]"',
  ]
  static override flags = {
    guest: {...textFlag('Show the firewall log of this VM or container.', 'NAME'), exactlyOne: ['guest', 'node']},
    node: textFlag('Show the firewall log of this node.', 'NODE'),
    limit: countFlag({default: 50, description: 'Maximum number of log lines to show.', max: 50_000}),
  }

  async run() {
    const {flags} = await this.parse(FirewallLog)
    const place = await this.unwrap((await this.use(PlaceService)).firewall(flags))
    const lines = await this.unwrap((await this.use(EntryService)).log(place, flags.limit))
    return this.present({lines}, {text: lines.join('\n'), verbatim: true})
  }
}
