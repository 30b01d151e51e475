import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {asTime} from '../../../cli/output/human.js'
import {snapshotRow, type SnapshotRow} from '../../../cli/snapshot/table.js'
import {plainValue, type ConfigValues} from '../../../domain/guest-config/config.js'
import {guestLabel} from '../../../domain/guest.js'
import {GuestService} from '../../../services/lookup/guests.js'
import {SnapshotService} from '../../../services/snapshot/snapshots.js'

interface SnapshotShowOutput extends SnapshotRow {
  /** Names of the snapshots that are based on this one. */
  readonly children: readonly string[]
  readonly config: ConfigValues
}

export default class SnapshotShow extends BaseCommand<SnapshotShowOutput> {
  static override summary = 'Show a snapshot and its saved guest configuration.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web before-upgrade',
    '<%= config.bin %> <%= command.id %> web before-upgrade --json --jq .config.memory',
  ]
  static override args = {
    guest: Args.string({description: 'Name or VMID of the guest.', required: true}),
    snapshot: Args.string({description: 'Name of the snapshot.', required: true}),
  }

  protected override readonly queryKind = 'details'

  override async run(): Promise<SnapshotShowOutput> {
    const {args} = await this.parse(SnapshotShow)
    const guests = await this.use(GuestService)
    const found = await this.unwrap(guests.find(undefined, args.guest))
    const snapshots = await this.use(SnapshotService)
    const {children, config, guest, isParentOfCurrent, snapshot} = await this.unwrap(
      snapshots.show(found, args.snapshot),
    )
    const facts = Object.entries({
      guest: `${guestLabel(guest)} on ${guest.node}`,
      parent: snapshot.parent,
      created: snapshot.createdAt === undefined ? undefined : asTime(snapshot.createdAt),
      incomplete: snapshot.snapState,
      memory: snapshot.ram ? 'saved' : undefined,
      automatic: snapshot.automatic ? 'yes' : undefined,
      'led to': [...children, ...(isParentOfCurrent ? ['the current state'] : [])].join(', ') || undefined,
      description: snapshot.description,
    })
    const text = [
      snapshot.name,
      ...facts.flatMap(([key, value]) => (value === undefined ? [] : [`  ${`${key}:`.padEnd(13)}${value}`])),
      ...Object.entries(config)
        .filter(([key]) => key !== 'description' && key !== 'parent')
        .map(([key, value]) => `  ${key}: ${plainValue(value)}`),
    ].join('\n')
    return this.present({...snapshotRow(guest, snapshot, isParentOfCurrent), children, config}, {text, verbatim: true})
  }
}
