import {nodeFilterFlag, selectorFlag} from '../../../cli/flags.js'
import {guestColumns} from '../../../cli/guest/list-command.js'
import {ListCommand, type FlagValues} from '../../../cli/list-command.js'
import type {Guest} from '../../../domain/guest.js'
import {ClusterService} from '../../../services/cluster/status.js'
import {GuestService} from '../../../services/lookup/guests.js'

const listFlags = {...selectorFlag, ...nodeFilterFlag}
const SHOWN = new Set(['vmid', 'name', 'type', 'node', 'memoryBytes', 'diskBytes', 'tags'])

export default class TemplateList extends ListCommand<Guest, FlagValues<typeof listFlags>> {
  static override summary = 'List VM and container templates.'
  static override description =
    'The list shows VMs and containers that were converted to templates. Use "template files" to list container template files, and "template available" to list the templates that you can download.'
  static override hiddenAliases = ['proxmox:template:ls']
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> -o name']

  static override flags = listFlags

  protected readonly columns = guestColumns.map((column) => ({...column, default: SHOWN.has(column.key)}))
  protected override readonly ofCluster = true
  protected readonly noun = 'templates'

  protected async fetch(flags: FlagValues<typeof listFlags>) {
    const cluster = await this.use(ClusterService)
    const guests = await this.use(GuestService)
    return cluster.listTemplates(flags.selector).andThen((templates) => guests.onNode(templates, flags.node))
  }
}
