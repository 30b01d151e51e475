import {Args} from '@oclif/core'
import {countFlag} from '../../cli/flags.js'
import {HistoryStore} from '../../cli/history/store.js'
import {historyColumns, readHistory, recordView, type RecordView} from '../../cli/history/view.js'
import {ListCommand, type FlagValues} from '../../cli/list-command.js'
import {recordsAbout} from '../../domain/history/record.js'

const historyFlags = {limit: countFlag({description: 'Maximum number of changes to show.', default: 50})}

export default class History extends ListCommand<RecordView, FlagValues<typeof historyFlags>, {name?: string}> {
  static override summary = 'List the configuration changes made from this machine.'
  static override description =
    'The history records every command that changed a setting, such as `apply`, `vm set` or `firewall allow`, newest first. The JSON output has the old and new values. To revert a change, run `homelab proxmox undo ID`.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> web',
    "<%= config.bin %> <%= command.id %> --limit 1 --jq '.[0].changes'",
  ]
  static override args = {
    name: Args.string({description: 'Show only the changes of the resource with this name or VMID.'}),
  }
  static override flags = historyFlags

  protected readonly columns = historyColumns
  protected readonly noun = 'changes'
  protected override readonly nameKey = 'id'

  protected async fetch({limit}: FlagValues<typeof historyFlags>, {name}: {name?: string}) {
    const {endpoints} = await this.settings()
    return readHistory(new HistoryStore(this.environment), endpoints, (text) => this.note(text)).map((records) => {
      const matching = name === undefined ? records : recordsAbout(records, name)
      return matching.slice(0, limit).map(recordView)
    })
  }
}
