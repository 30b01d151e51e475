import {guestNoun, guestArgumentFor, type Guest} from '../../domain/guest.js'
import {Visibility} from '../../services/access/visibility.js'
import type {GuestWithAddresses} from '../../services/guest/addresses.js'
import {GuestService} from '../../services/lookup/guests.js'
import type {CommonFlags} from '../command-parser.js'
import {allContextsFlag, ipsFlag, nodeFilterFlag, selectorFlag} from '../flags.js'
import {ListCommand, type FlagValues} from '../list-command.js'
import type {Column} from '../output/columns.js'
import {asList, asBytes, asPercent, asUptime} from '../output/human.js'
import {memoryColumns} from '../output/memory-columns.js'

const listFlags = {...selectorFlag, ...nodeFilterFlag, ...ipsFlag, ...allContextsFlag}

export type GuestListFlags = FlagValues<typeof listFlags> & Pick<CommonFlags, 'columns' | 'sort'>

/** `vm list`, `lxc list` and `guest list`. One request, unless IP addresses are needed. */
export abstract class GuestListCommand extends ListCommand<GuestWithAddresses, GuestListFlags> {
  static override flags = listFlags

  protected override readonly ofCluster = true
  protected columns = guestColumns

  protected get noun(): string {
    return `${guestNoun(this.selectedType)}s`
  }

  protected async fetch(flags: GuestListFlags) {
    const asked = [...(flags.columns ?? []), flags.sort ?? '']
    const hasAddress = this.columns.some(({key}) => key === 'address')
    const addressColumn = asked.find((name) => /^(?:ip|addresses)/i.test(name) || (!hasAddress && /^addr/i.test(name)))
    if (addressColumn !== undefined && !flags.ips) {
      this.fail('usage', `the column "${addressColumn}" needs --ips`, {
        hint: 'Add --ips, which asks each guest for its addresses, and shows them in the column "ip"',
      })
    }

    const found = await this.use(GuestService)
    const listed = await found
      .listAmong(this.selectedType, flags.selector, {allowsEmptyPattern: true})
      .andThen(({all, guests}) => {
        this.nameOf = (guest) => guestArgumentFor(guest, all)
        return found.onNode(guests, flags.node)
      })
    if (listed.isOk() && asked.some((name) => /^-?pool$/i.test(name))) {
      const pools = await (await this.use(Visibility)).requirePoolsOf(listed.value)
      if (pools.isErr()) await this.warning(pools.error.message)
    }

    return listed.asyncMap((guests) => this.complete(guests, flags))
  }

  /** Turns the selected guests into rows. */
  protected async complete(guests: Guest[], flags: GuestListFlags): Promise<GuestWithAddresses[]> {
    if (!flags.ips) return guests

    const others = this.columns.filter(({key}) => key !== 'address')
    this.columns = [...withAddressColumn(others), {key: 'address', default: false}]
    const {withAddresses} = await import('./addresses.js')
    const pve = await this.pve()
    return withAddresses(this.selectedType, guests, {note: (text) => this.note(text), pve, signal: this.signal})
  }
}

/** The table of VMs, containers and templates. */
export const guestColumns: readonly Column<Guest>[] = [
  {key: 'vmid', header: 'VMID', align: 'right'},
  {key: 'name'},
  {key: 'type', default: false},
  {key: 'node'},
  // Proxmox VE reports templates as stopped, although they cannot be started.
  {key: 'status', format: (status, {template}) => (template && status === 'stopped' ? 'template' : String(status))},
  {key: 'template', default: false},
  {key: 'cpus', header: 'CPUS', align: 'right', rank: 5},
  {key: 'cpuUsage', header: 'CPU', format: asPercent, align: 'right', rank: 1},
  ...memoryColumns,
  {key: 'diskBytes', header: 'DISK', format: asBytes, align: 'right', rank: 4},
  {key: 'diskUsedBytes', header: 'DISK USED', format: asBytes, align: 'right', default: false},
  {key: 'netInBytes', header: 'NET IN', format: asBytes, align: 'right', default: false},
  {key: 'netOutBytes', header: 'NET OUT', format: asBytes, align: 'right', default: false},
  // Proxmox VE reports 0 for stopped guests.
  {
    key: 'uptimeSeconds',
    header: 'UPTIME',
    format: (value) => (value === 0 ? '-' : asUptime(value)),
    align: 'right',
    rank: 2,
  },
  {key: 'tags', format: asList, rank: 3},
  {key: 'pool', default: false},
  {key: 'lock', default: false},
  {key: 'haState', header: 'HA', default: false},
]

/** The columns with IP addresses, for lists that request them. */
export const addressColumns = withAddressColumn(guestColumns)

function withAddressColumn(columns: readonly Column<Guest>[]): readonly Column<Guest>[] {
  return columns.flatMap((column) =>
    column.key === 'status' ? [column, {key: 'ipAddresses', header: 'ADDRESSES', format: asList}] : [column],
  )
}
