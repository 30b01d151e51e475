import {GuestListCommand, guestColumns, type GuestListFlags} from '../../../cli/guest/list-command.js'
import type {Column} from '../../../cli/output/columns.js'
import {commandTopic, type Guest} from '../../../domain/guest.js'
import {QuickAddresses} from '../../../services/guest/quick-addresses.js'

const SHOWN = new Set(['vmid', 'name', 'node', 'uptimeSeconds', 'tags'])

const columns = guestColumns.flatMap((column): Column<Guest>[] => {
  if (column.key === 'type') return [{key: 'type', format: (_value, {type}) => commandTopic(type)}]
  if (column.key === 'status') return [column, {key: 'address'}]
  return [SHOWN.has(column.key) ? column : {...column, default: false, terminal: {default: false}}]
})

export default class GuestList extends GuestListCommand {
  static override summary = 'List VMs and containers with their addresses.'
  static override description =
    'Templates are left out, unless a selector has the key template. A guest that does not report its address within 2 seconds gets the one in its configuration, or none. With --ips, the command waits for every guest, lists all addresses, and says why one is unknown.'
  static override hiddenAliases = ['proxmox:guest:ls']
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -l tag=lab -o name',
    '<%= config.bin %> <%= command.id %> --columns name,address,memoryBytes',
  ]

  protected override columns: readonly Column<Guest>[] = columns

  protected override async complete(listed: Guest[], flags: GuestListFlags) {
    const showsTemplates = flags.selector?.some((selector) => /(?:^|,)\s*template\W/.test(selector))
    const guests = listed.filter(({template}) => showsTemplates || !template)
    if (flags.ips || (this.format === 'name' && flags.sort === undefined)) return super.complete(guests, flags)
    return (await this.use(QuickAddresses)).addTo(guests)
  }
}
