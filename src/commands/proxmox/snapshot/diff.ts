import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {configDifferences, differenceLines, type ConfigValue} from '../../../domain/guest-config/config.js'
import {guestLabel} from '../../../domain/guest.js'
import {CURRENT} from '../../../domain/snapshot/snapshot.js'
import {GuestService} from '../../../services/lookup/guests.js'
import {SnapshotService} from '../../../services/snapshot/snapshots.js'

interface SnapshotDiffOutput {
  readonly vmid: number
  readonly guest?: string
  readonly left: string
  readonly right: string
  readonly same: boolean
  /** A side is absent if it does not have the key. */
  readonly differences: readonly {readonly key: string; readonly left?: ConfigValue; readonly right?: ConfigValue}[]
}

export default class SnapshotDiff extends BaseCommand<SnapshotDiffOutput> {
  static override summary = 'Show configuration changes since a snapshot.'
  static override description = `Pass one snapshot to compare it with the current configuration, or two snapshots to compare them with each other. A snapshot diff compares only the configuration, not the disk contents.

The exit code is 0 if the configurations match and 1 if they differ.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web before-upgrade',
    '<%= config.bin %> <%= command.id %> web before-upgrade after-upgrade --json',
  ]
  static override args = {
    guest: Args.string({description: 'Name or VMID of the guest.', required: true}),
    left: Args.string({description: 'Name of the snapshot.', required: true}),
    right: Args.string({
      default: CURRENT,
      description: 'Name of the snapshot to compare with, or "current" for the current configuration.',
    }),
  }

  override async run(): Promise<SnapshotDiffOutput> {
    const {args} = await this.parse(SnapshotDiff)
    const {left, right} = args
    const guests = await this.use(GuestService)
    const guest = await this.unwrap(guests.find(undefined, args.guest))
    const [before, after] = await this.unwrap((await this.use(SnapshotService)).compare(guest, left, right))
    const differences = configDifferences(before, after)
    const same = differences.length === 0
    if (!same) this.endWith(EXIT_CODES.differences)

    const label = guestLabel(guest)
    return this.present(
      {
        vmid: guest.vmid,
        ...(guest.name !== undefined && {guest: guest.name}),
        left,
        right,
        same,
        differences: differences.map(({key, before: old, after: now}) => ({
          key,
          ...(old !== undefined && {left: old}),
          ...(now !== undefined && {right: now}),
        })),
      },
      {
        text: same
          ? ''
          : [`--- ${label} at ${left}`, `+++ ${label} at ${right}`, ...differenceLines(differences)].join('\n'),
      },
    )
  }
}
