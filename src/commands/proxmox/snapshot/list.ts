import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {listFlags, nodeFilterFlag, selectorFlags} from '../../../cli/flags.js'
import {globalFlags} from '../../../cli/global-flags.js'
import {exitCodeOfResults} from '../../../cli/output/results.js'
import {isAsciiOnly} from '../../../cli/output/sparkline.js'
import {terminalWidth} from '../../../cli/output/wrap.js'
import {snapshotColumns, snapshotRows, snapshotTree, type SnapshotRow} from '../../../cli/snapshot/table.js'
import type {Failure} from '../../../domain/failure.js'
import {GuestService} from '../../../services/lookup/guests.js'
import {SnapshotService} from '../../../services/snapshot/snapshots.js'

export default class SnapshotList extends BaseCommand<SnapshotRow[]> {
  static override summary = 'List the snapshots of VMs and containers.'
  static override description = `By default, the command shows a snapshot tree for every guest that has snapshots. Use --columns to list snapshots as a table instead of a tree.

Table, JSON and CSV output have one row per snapshot. The parentOfCurrent field is true for the snapshot that the guest's current state is based on; the current field is always false. The snapState field is set only on incomplete snapshots.`
  static override hiddenAliases = ['proxmox:snapshot:ls']
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> -l tag=prod --columns guest,name,createdAt --sort createdAt',
    "<%= config.bin %> <%= command.id %> --json --jq '.[] | select(.automatic) | .name'",
  ]
  static override strict = false
  static override baseFlags = {...globalFlags, ...listFlags}
  static override args = {name: Args.string({description: 'Names or VMIDs of the guests.', required: false})}
  static override flags = {...selectorFlags, ...nodeFilterFlag}

  protected override readonly queryKind = 'list'

  override async run(): Promise<SnapshotRow[]> {
    const {argv, flags} = await this.parse(SnapshotList)
    const guests = await this.use(GuestService)
    const names = argv as string[]
    const everywhere = names.length === 0 && flags.selector === undefined
    const selected = await this.unwrap(
      guests.select(undefined, {
        isReadOnly: true,
        names,
        selectors: flags.selector ?? [],
        all: flags.all || everywhere,
        allowEmpty: true,
      }),
    )
    const chosen = await this.unwrap(guests.onNode(selected, flags.node))
    const read = await (await this.use(SnapshotService)).ofMany(chosen, this.signal)
    const failures = read.flatMap((result): Failure[] => (result.ok ? [] : [result.error]))
    const [failed] = failures
    if (failed !== undefined && failures.length === chosen.length) this.fail(failed)

    for (const result of read) if (!result.ok) await this.warning(result.error.message)

    this.endWith(exitCodeOfResults(read, chosen.length))
    // If no guests were named, those without snapshots are omitted.
    const shown = read
      .flatMap((result) => (result.ok ? [result.value] : []))
      .filter(({set}) => !everywhere || set.snapshots.length > 0)
    const rows = shown.flatMap((guest) => snapshotRows(guest))
    const ascii = isAsciiOnly(this.runtime.env)
    const width = flags.wide || flags.output === 'wide' ? undefined : terminalWidth(this.runtime.stdout)
    const trees = rows.length === 0 ? [] : shown.map((guest) => snapshotTree(guest, ascii, width))
    return this.present<SnapshotRow[], SnapshotRow>(rows, {
      columns: snapshotColumns,
      empty: 'no snapshots found',
      ...(flags.columns === undefined && flags.sort === undefined && {text: trees.join('\n\n')}),
    })
  }
}
