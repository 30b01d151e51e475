import {Args, Flags} from '@oclif/core'
import {defined} from '../../domain/defined.js'
import type {ConfigValue, ConfigValues} from '../../domain/guest-config/config.js'
import {guestOnNode, guestLabel, type GuestOnNode} from '../../domain/guest.js'
import {ConfigService, type PendingValue} from '../../services/guest-config/config.js'
import {GuestService} from '../../services/lookup/guests.js'
import {BaseCommand} from '../base-command.js'
import {listFlags, textFlag} from '../flags.js'
import type {Column} from '../output/columns.js'

interface Shown extends GuestOnNode {
  readonly snapshot?: string
  /** Absent under `--pending`. */
  readonly config?: ConfigValues
  readonly pending?: readonly PendingValue[]
  readonly digest?: string
}

const keyColumn: Column<{key: string}> = {key: 'key'}
const valueColumns: readonly Column<{key: string; value: ConfigValue}>[] = [keyColumn, {key: 'value'}]
const pendingColumns: readonly Column<PendingValue>[] = [
  keyColumn,
  {key: 'value'},
  {key: 'pending'},
  {key: 'deleted', header: 'DELETE', format: (value) => (value === true ? 'yes' : '-')},
]

/** Shows a guest's configuration: with pending changes, without them, both side by side, or as saved in a snapshot. */
export abstract class GuestConfigShowCommand extends BaseCommand<Shown> {
  static override description =
    'By default, the output includes pending changes, which take effect at the next restart. Use --current to see only the configuration in effect now, or --pending to see current and pending values side by side.'

  static override args = {name: Args.string({description: 'Name or VMID of the guest.', required: true})}

  static override flags = {
    ...listFlags,
    pending: Flags.boolean({
      description: 'Show the current and pending configuration values side by side.',
      exclusive: ['current', 'at'],
    }),
    current: Flags.boolean({
      description: 'Show the configuration in effect now, without pending changes.',
      exclusive: ['at'],
    }),
    at: textFlag('Show the configuration saved in this snapshot.', 'SNAPSHOT'),
  }

  protected override readonly queryKind = 'details'

  override async run(): Promise<Shown> {
    const {args, flags} = await this.parse(GuestConfigShowCommand)
    const {pending, current, at} = flags
    const guests = await this.use(GuestService)
    const configs = await this.use(ConfigService)
    const guest = await this.unwrap(guests.find(this.guestType, args.name))
    if (pending) {
      const values = await this.unwrap(configs.pending(guest))
      return this.present<Shown, PendingValue>(
        {...guestOnNode(guest), pending: values},
        {rows: values, columns: pendingColumns},
      )
    }

    const {
      values,
      digest,
      guest: now,
    } = await this.unwrap(configs.read(guest, {...(current && {current}), ...defined({snapshot: at})}))
    const rows = Object.entries(values).map(([key, value]) => ({key, value}))
    this.detail(`${guestLabel(now)} on ${now.node}`)
    return this.present<Shown, {key: string; value: ConfigValue}>(
      {
        ...guestOnNode(now),
        ...defined({snapshot: at}),
        config: values,
        ...defined({digest}),
      },
      {rows, columns: valueColumns},
    )
  }
}
